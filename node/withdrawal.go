package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access/receivers"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

const (
	// checkedEntriesMax is how many files and folders of a share a withdrawal checks for being public.
	checkedEntriesMax = 1 << 17
	// publicEntriesMax is how many of those it reports.
	publicEntriesMax = 8
	// discoveryPoll is how often a dial looks whether mDNS has found its peer.
	discoveryPoll = 50 * time.Millisecond
)

// UntoldReceiver is a peer that has proven a ticket, and has not heard of its withdrawal. It may still serve the content
// to others who have the ticket.
type UntoldReceiver struct {
	Peer   peer.ID   `json:"peer"`
	Share  cid.Cid   `json:"cid"`
	Ticket string    `json:"ticket"` // its ID
	Seen   time.Time `json:"seen"`   // within a day of its last proof
}

// TellReceivers tries at once to reach the untold receivers of some shares, or of all if none is given, and returns
// those that are left. It takes at most 20 seconds. An offline node only lists them.
//
// An online node needs no such call: it tells the receivers after each Unshare or Withdraw, and keeps trying for 90
// days, also after a restart.
func (n *Node) TellReceivers(ctx context.Context, shares []cid.Cid) ([]UntoldReceiver, error) {
	return admitCall(ctx, n, "tell receivers", func(ctx context.Context) ([]UntoldReceiver, error) {
		if n.host == nil {
			return exportUntold(n.receivers.Untold(ctx, shares))
		}
		return exportUntold(n.receivers.Tell(ctx, n.lineToReceivers(), shares))
	})
}

func exportUntold(list []receivers.Receiver, err error) (untold []UntoldReceiver, _ error) {
	for _, r := range list {
		untold = append(untold, UntoldReceiver{r.Peer, r.Root, r.Ticket, r.Seen})
	}
	return untold, err
}

func (n *Node) lineToReceivers() receivers.Line {
	return receivers.Line{Host: n.host, Dial: n.dialReceiver, Send: n.holders.SendNotice}
}

// dialReceiver dials a receiver where it was, and else looks it up. An outsider stays one.
func (n *Node) dialReceiver(ctx context.Context, r receivers.Receiver) error {
	at, findPeer := peer.AddrInfo{ID: r.Peer, Addrs: r.Addrs}, n.dht.FindPeer
	if r.Outsider {
		n.internet.Meet(at)
		findPeer = n.internet.FindPeer
	}

	// A dead address can take all the time, so the lookup runs beside the dial.
	ctx, cancel := context.WithCancel(ctx)
	var lookup sync.WaitGroup
	defer lookup.Wait()
	defer cancel()
	lookup.Go(func() {
		if backoff.Sleep(ctx, redial.Pause) {
			if found, err := findPeer(ctx, r.Peer); err == nil && redial.Now(ctx, n.host, found) == nil {
				cancel()
			}
		}
	})

	err := redial.Connect(ctx, n.host, at)
	if err != nil {
		lookup.Wait()
	}
	if isConnected(n.host, r.Peer) {
		return nil
	}
	return err
}

func isConnected(h host.Host, p peer.ID) bool {
	return h.Network().Connectedness(p) != network.NotConnected
}

// TellReceiversOnce is TellReceivers for an offline node with a repo. It goes online with the addresses, key and filters
// of o, but only to send the notices: it serves and announces no content meanwhile.
func (n adapterAPI) TellReceiversOnce(ctx context.Context, shares []cid.Cid, o Options) ([]UntoldReceiver, error) {
	return admitCall(ctx, n.Node, "tell receivers", func(ctx context.Context) ([]UntoldReceiver, error) {
		if n.folder == nil {
			return nil, ErrNoFolder
		}
		hidden, err := addrfilter.Parse(o.NoAnnounce)
		if err != nil {
			return nil, fmt.Errorf("read NoAnnounce: %w", err)
		}
		h, err := p2phost.New(n.folder.Key, n.scores, nat.NewRelays(), p2phost.Options{Listen: o.Listen, PSK: o.PSK, NoBrowsers: true,
			NoNATTraversal: o.NoNATTraversal, Hidden: hidden, Refused: addrfilter.List{Subnets: o.AddrFilters}, Logger: n.log})
		if err != nil {
			return nil, err
		}
		defer h.Close()

		// A receiver that is not where it was may have another address on the local network.
		var discovery sync.WaitGroup
		defer discovery.Wait()
		discovering, stop := context.WithCancel(ctx)
		defer stop()
		discover := sync.OnceFunc(func() {
			discovery.Go(func() {
				_ = dht.RunMDNS(discovering, hidden.HideListeners(h), cmp.Or(o.Network, DefaultNetwork), func(p peer.AddrInfo) {
					_ = redial.Connect(discovering, h, p) // else its dial times out
				})
			})
		})

		dial := func(ctx context.Context, r receivers.Receiver) error {
			at := peer.AddrInfo{ID: r.Peer, Addrs: r.Addrs}
			if o.NoMDNS || r.Outsider {
				return redial.Connect(ctx, h, at)
			}
			discovery.Go(func() { _ = redial.Connect(ctx, h, at) })
			for began := time.Now(); !isConnected(h, r.Peer); {
				if time.Since(began) > redial.Pause {
					discover()
				}
				if !backoff.Sleep(ctx, discoveryPoll) {
					return ctx.Err()
				}
			}
			return nil
		}
		return exportUntold(n.receivers.Tell(ctx, receivers.Line{Host: h, Dial: dial, Send: n.holders.SendNotice}, shares))
	})
}

// EndShare is Unshare. It also returns the first of the share's files and folders that any peer can still fetch by CID.
func (n adapterAPI) EndShare(ctx context.Context, root cid.Cid) (public []cid.Cid, _ error) {
	entries := n.entriesOf(ctx, root)
	if err := n.Unshare(ctx, root); err != nil {
		return nil, err
	}
	return n.stillPublic(ctx, entries), nil
}

// EndTicket is Withdraw, with the further result of EndShare.
func (n adapterAPI) EndTicket(ctx context.Context, textOrID string) (root cid.Cid, public []cid.Cid, err error) {
	var entries []cid.Cid
	if id, err := ticketID(textOrID); err == nil {
		root, _ = admitCall(ctx, n.Node, "find ticket", func(ctx context.Context) (cid.Cid, error) { return n.shares.RootOf(ctx, id) })
		entries = n.entriesOf(ctx, root)
	}
	if root, err = n.Withdraw(ctx, textOrID); err != nil { // it reports the failures above
		return cid.Undef, nil, err
	}
	return root, n.stillPublic(ctx, entries), nil
}

// entriesOf returns the roots of a share's content and of the files and folders in it. A failure must not prevent a
// withdrawal, so it returns those that it has found by then.
func (n *Node) entriesOf(ctx context.Context, root cid.Cid) (entries []cid.Cid) {
	_ = n.admit(ctx, "list a share", func(ctx context.Context) error {
		s, err := n.shares.Get(ctx, root)
		if err != nil {
			return err
		}
		stored := dag.Walker{Blocks: n.files.Known(), IsLeaf: n.files.IsLeaf}
		return stored.Walk(ctx, s.Content(), func(node *dag.Node) error {
			if len(entries) == checkedEntriesMax {
				return errors.New("the share is too large")
			}
			if node.State != dag.Inline {
				entries = append(entries, node.Cid)
			}
			node.Links = slices.DeleteFunc(slices.Clone(node.Links), func(l codec.Link) bool { return l.Name == "" }) // a file's chunks
			return nil
		})
	})
	return entries
}

// stillPublic returns the first entries that a stranger gets. If that is the first of all, the others are below it.
func (n *Node) stillPublic(ctx context.Context, entries []cid.Cid) (public []cid.Cid) {
	asStranger := n.Public().Local()
	for i, c := range entries {
		b, err := asStranger.Get(ctx, c)
		if err != nil || b.Size() == 0 || (c.Type() != cid.Raw && b.Size() <= emptyNodeSizeMax) {
			continue
		}
		public = append(public, c)
		if i == 0 || len(public) == publicEntriesMax {
			break
		}
	}
	return public
}
