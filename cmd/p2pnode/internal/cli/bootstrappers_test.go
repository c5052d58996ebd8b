package cli

import (
	kad "github.com/libp2p/go-libp2p-kad-dht"
)

// No test dials the bootstrappers of the public network.
var _ = func() bool { kad.DefaultBootstrapPeers = nil; return true }()
