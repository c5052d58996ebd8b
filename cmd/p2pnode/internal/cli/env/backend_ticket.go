package env

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

// OpenFor returns a node in the ticket's network. It prefers the daemon, then the user's repo, and last a temporary
// repo, which drop removes. In the first two cases drop does nothing.
func (a *Env) OpenFor(ctx context.Context, t ticket.Ticket) (b *Backend, drop func(), err error) {
	drop = func() {}
	dir, err := a.Repo()
	if err != nil {
		return nil, nil, err
	}

	// First choice: a daemon that can open the ticket.
	here := node.CheckRepo(dir) == nil
	if here {
		if b, err := daemonFor(ctx, dir, t); b != nil || err != nil {
			return b, drop, err
		}
	}

	// Second choice: the user's repo, if its settings fit the ticket and it is not locked.
	o, err := a.optionsFor(dir, t)
	if err != nil {
		return nil, nil, err
	}
	o.ReadOnly = a.ReadsBackup(dir)
	if o.ReadOnly {
		here = hasKeyOf(dir, t.Peer.ID) // a backup serves its own tickets, and cannot store a download
	}
	fitsTicket := (t.Internet || o.Network == t.Network) && t.Private == (len(o.PSK) > 0)
	if here && fitsTicket {
		b, err := openOnline(ctx, o)
		var locked *node.LockedError
		if !errors.As(err, &locked) { // by a command that has no network, or a daemon in another one
			return b, drop, err
		}
	}

	// Last choice: a temporary repo. Its path derives from the ticket, so a repeated command finds its blocks.
	download.RemoveExpired()
	o = temporary(o, download.TempRepo(t), t)
	b, err = openOnline(ctx, o)
	return b, func() { download.RemoveIdle(o.Repo) }, err
}

// hasKeyOf reports whether the repo in dir is that of a peer.
func hasKeyOf(dir string, id peer.ID) bool {
	encoded, _ := os.ReadFile(filepath.Join(dir, "key"))
	key, err := crypto.UnmarshalPrivateKey(encoded)
	return err == nil && id.MatchesPrivateKey(key)
}

// temporary returns the options of a node in the ticket's network that can run beside the user's.
func temporary(o node.Options, repo string, t ticket.Ticket) node.Options {
	if o.Network != t.Network {
		o.Bootstrap, o.Contacts = nil, waysInAnew(t)
	}
	o.Peering = nil // those peers know the user's own node
	o.Listen = []string{"/ip4/0.0.0.0/tcp/0", "/ip6/::/tcp/0"}
	if !t.Private { // QUIC cannot carry a key
		o.PSK = nil
		o.Listen = append(o.Listen, "/ip4/0.0.0.0/udp/0/quic-v1", "/ip6/::/udp/0/quic-v1")
	}
	o.NoBrowsers = true  // they dial only a ticket's issuer
	o.NoDHTServer = true // records would leave with it, and crowd out its download on a slow line
	o.Repo = repo
	o.Network = t.Network
	o.Relay = false
	o.ReadOnly = false
	return o
}

// OpenForDoc returns the daemon, or else the repo with a network until the command ends. A missing repo is made,
// and joins the network of the ticket: it has no content that would be announced there.
func (a *Env) OpenForDoc(ctx context.Context, d ticket.Doc) (*Backend, error) {
	dir, err := a.DialableRepo()
	isNew := errors.Is(err, node.ErrNoRepo)
	if err == nil {
		var c *control.Client
		if c, err = control.Dial(ctx, dir); err == nil {
			return &Backend{Client: c, Online: true}, nil
		}
	}
	if !isNew && !errors.Is(err, control.ErrNoDaemon) {
		return nil, err
	}

	// No daemon runs, so this process opens the repo.
	t := ticket.Ticket{Network: d.Network, Private: d.Private, Internet: d.Internet, Peer: d.Peer}
	o, err := a.optionsFor(dir, t)
	if err != nil {
		return nil, err
	}
	if isNew && !t.Internet && t.Network != "" && t.Network != o.Network {
		a.Note("the document is in the network %s; to keep it in sync: p2pnode daemon --network %[1]s", Display(t.Network))
		o.Network, o.Bootstrap, o.Contacts = t.Network, nil, waysInAnew(t)
	}
	o.Relay = false
	return openOnline(ctx, o)
}

// optionsFor returns the node options of the configuration in dir. If the ticket is for the same network, its issuer
// and relays become contacts: the node joins by them, but tells them no CID.
func (a *Env) optionsFor(dir string, t ticket.Ticket) (o node.Options, err error) {
	c, err := config.Load(dir)
	if err != nil {
		return o, err
	}
	o, err = c.NodeOptions(dir, a.Logger(c))
	if err == nil && t.Private && len(o.PSK) == 0 {
		err = Invalid("ask the sender for the network's key file, and set $P2PNODE_PSK_FILE or the psk_file setting to its path",
			"the ticket is for the private network %s, but psk_file is not set", Display(t.Network))
	}

	if t.Internet || o.Network != t.Network { // this node stays in its network, or is replaced by a temporary one
		return o, err
	}
	if len(o.Bootstrap) == 0 && o.Network == dht.NetworkPublic && !t.Private {
		o.Bootstrap = addrsOf(dht.PublicBootstrappers()) // the defaults apply only to an empty list
	}
	o.Contacts = waysIn(t)
	return o, err
}

// openOnline opens a node of this process that can fetch.
func openOnline(ctx context.Context, o node.Options) (*Backend, error) {
	b, err := OpenLocal(ctx, o)
	if err == nil {
		b.Online = true
	}
	return b, err
}

// DaemonFor returns a client of the daemon, or nil if there is none that can open the ticket, which may be zero.
func (a *Env) DaemonFor(ctx context.Context, t ticket.Ticket) (*Backend, error) {
	dir, err := a.DialableRepo()
	switch {
	case errors.Is(err, node.ErrNoRepo):
		return nil, nil
	case err != nil:
		return nil, err
	case t.Root.Defined():
		return daemonFor(ctx, dir, t)
	}

	c, err := control.Dial(ctx, dir)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return &Backend{Client: c, Online: true}, nil
}

// daemonFor returns a client of the daemon, or nil if there is none, or it is in another network.
func daemonFor(ctx context.Context, dir string, t ticket.Ticket) (*Backend, error) {
	c, err := control.Dial(ctx, dir)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// The daemon itself says whether it can use the ticket: CodeConfig means that it is in another network. That needs no
	// answer of the publisher.
	_, err = c.OpenTicket(node.WithWait(ctx, 0), t.String())
	if e := control.Explain(err); e != nil && !(t.Live && e.Code == control.CodeNotFound) { // a follower waits for its publisher
		if e.Code == control.CodeConfig {
			err = nil
		}
		return nil, errors.Join(err, c.Close())
	}
	return &Backend{Client: c, Online: true}, nil
}

// waysIn returns the bootstrap addresses in a ticket: those of its relays and its issuer.
func waysIn(t ticket.Ticket) []string { return addrsOf(append(t.Relays(), t.Peer)) }

// waysInAnew are the bootstrap peers of a node that was not in the ticket's network before. The relays in a ticket of
// the public network may have gone, and then the built-in bootstrappers lead to the issuer. The peers in an internet
// ticket are no way in: they stay outsiders.
func waysInAnew(t ticket.Ticket) []string {
	switch {
	case t.Internet:
		return nil
	case t.Network == dht.NetworkPublic && !t.Private && slices.ContainsFunc(t.Peer.Addrs, manet.IsPublicAddr):
		return append(waysIn(t), addrsOf(dht.PublicBootstrappers())...)
	}
	return waysIn(t)
}

func addrsOf(peers []peer.AddrInfo) (addrs []string) {
	for _, p := range peers {
		for _, a := range p.Addrs {
			addrs = append(addrs, a.String()+"/p2p/"+p.ID.String())
		}
	}
	return addrs
}
