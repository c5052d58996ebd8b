package reach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Internet stands in for the public IPFS network: Kubos that are DHT servers and limited relays, in a
// lab with no route out. Its pairs of homes are lent to one trial at a time.
type Internet struct {
	network
	bootstrap string // the value of standInVar
	free      chan [2]*netns.Host
}

const (
	internetPeers = 6 // Kubos
	bootstrappers = 2 // of them; the others are found in the DHT
	standInVar    = "STANDIN"
)

// standInSource replaces the built-in bootstrappers, whose keys no stand-in has. A --bootstrap flag
// would take another path through the code.
const standInSource = `package main

import (
	"os"
	"strings"

	kad "github.com/libp2p/go-libp2p-kad-dht"
	ma "github.com/multiformats/go-multiaddr"
)

func init() {
	kad.DefaultBootstrapPeers = nil
	for _, addr := range strings.Fields(os.Getenv("` + standInVar + `")) {
		kad.DefaultBootstrapPeers = append(kad.DefaultBootstrapPeers, ma.StringCast(addr))
	}
}
`

// BuildStandIn builds a p2pnode that reads its built-in bootstrappers from $STANDIN, and returns its
// path in dir. The current folder must be in this module.
func BuildStandIn(ctx context.Context, dir string) (binary string, err error) {
	root, err := process.ModuleRoot(ctx)
	if err != nil {
		return "", err
	}
	main := filepath.Join(root, "cmd", "p2pnode")
	source, overlay := filepath.Join(dir, "standin.go"), filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(main, "standin.go"): source}})
	if err := errors.Join(err, os.WriteFile(source, []byte(standInSource), 0o600), os.WriteFile(overlay, text, 0o600)); err != nil {
		return "", fmt.Errorf("write the overlay: %w", err)
	}
	binary = filepath.Join(dir, "p2pnode-standin")
	_, err = process.Run(ctx, process.Command{Path: "go", Args: []string{"build", "-overlay", overlay, "-o", binary, main}})
	return binary, err
}

// OpenInternet starts the network, with homes for the given number of concurrent trials. It runs until ctx ends or
// Close.
func (b Bench) OpenInternet(ctx context.Context, trials int) (_ *Internet, err error) {
	n := &Internet{free: make(chan [2]*netns.Host, trials)}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()

	if n.dir, err = os.MkdirTemp(b.Dir, "net-"); err != nil {
		return nil, err
	}
	// The lab's own first host is the first Kubo.
	homes := slices.Concat(slices.Repeat([]Home{Open}, internetPeers-1), slices.Repeat([]Home{Cone}, 2*trials))
	if n.lab, err = b.open(homes); err != nil {
		return nil, err
	}

	// Each Kubo connects to all earlier ones.
	var known []string
	for _, h := range n.lab.Hosts()[:internetPeers] {
		d := kubo{b.Binaries[Kubo], n.dir}.inPublic(h)
		if err := d.Start(ctx); err != nil {
			return nil, err
		}
		n.all = append(n.all, d)
		if len(known) > 0 {
			if _, err := d.Command(ctx, append([]string{"swarm", "connect"}, known...)...); err != nil {
				return nil, err
			}
		}
		known = append(known, addrs(h, d)[0])
	}

	n.bootstrap = strings.Join(known[:bootstrappers], " ")
	for pair := range slices.Chunk(n.lab.Hosts()[internetPeers:], 2) {
		n.free <- [2]*netns.Host(pair)
	}
	return n, nil
}

// inPublic makes a peer of the public network, with Kubo's usual transports.
func (k kubo) inPublic(h *netns.Host) external.Daemon {
	d := k.atStreet(h, true).(*external.Kubo)
	udp := fmt.Sprintf("/ip4/%s/udp/%d", h.Addr(), port)
	d.Config["Addresses.Swarm"] = append(listen(h.Addr().String()), udp+"/quic-v1/webtransport", udp+"/webrtc-direct")
	return d
}

// moveIn returns a user with an empty home folder, behind new routers with a new public address.
func (n *Internet) moveIn(binary string, h *netns.Host, kind Home, folder string) (user, error) {
	routers, err := kind.routers()
	if err != nil || len(routers) == 0 {
		return user{}, errors.Join(fmt.Errorf("a newcomer's home needs a router, and %q has none", kind), err)
	}
	for i := range routers {
		routers[i].Seed = uint64(h.Addr().As4()[2]) // other ports in each run
	}
	h.SetRouters(routers...)
	h.Renumber()
	return newUser(binary, h, folder, standInVar+"="+n.bootstrap)
}

// sent returns the bytes that the public peers have sent in total.
func (n *Internet) sent() (bytes int64) {
	for _, h := range n.lab.Hosts()[:internetPeers] {
		bytes += h.Traffic().BytesOut
	}
	return bytes
}
