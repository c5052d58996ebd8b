// Package rival runs other implementations in simulated networks, with the same scripts and links as
// p2pnode: boxo's bitswap as Kubo assembles it, and stock kad-dht and gossipsub.
//
// It tunes none of them. Where a constructor needs a value, it gets Kubo's.
//
// Invariant: no goroutine of a peer is left when Close returns, as synctest requires.
//
// Sources: Kubo v0.43, core/node and config.
package rival

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Kubo's watermarks for connections, and its grace period.
const (
	connsLow  = 32
	connsHigh = 96
	connGrace = 20 * time.Second
)

// newHost makes the libp2p host that all rivals run on.
func newHost(s sim.Seat) (host.Host, error) {
	conns, err := connmgr.NewConnManager(connsLow, connsHigh, connmgr.WithGracePeriod(connGrace))
	if err != nil {
		return nil, fmt.Errorf("make host: %w", err)
	}
	o := append([]libp2p.Option{libp2p.ConnectionManager(conns), libp2p.DisableMetrics(), libp2p.DisableRelay()}, s.Options...)
	h, err := libp2p.New(o...)
	if err != nil {
		return nil, fmt.Errorf("make host: %w", err)
	}
	return h, nil
}
