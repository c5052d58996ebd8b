package replica

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// addressesMax is the number of members whose addresses are remembered. Others are searched for.
const addressesMax = 8192

// addressBook holds the last known addresses of members, for all private documents together.
type addressBook struct {
	writing turn // held across I/O

	mu      sync.Mutex
	entries map[commit.Author][]byte // as in wire.AppendAddrs
}

func (b *addressBook) open(ctx context.Context, r *Replica) (err error) {
	b.writing = newTurn()
	b.entries, err = r.store.Addresses(ctx)
	return err
}

func (b *addressBook) get(a commit.Author) []ma.Multiaddr {
	b.mu.Lock()
	defer b.mu.Unlock()
	if lists, err := wire.DecodeAddrs(b.entries[a], 1); err == nil {
		return lists[0]
	}
	return nil
}

// remember durably records where a member of the document is.
func (d *Doc) remember(ctx context.Context, who peer.AddrInfo) error {
	if l := d.replica.o.Locator; l != nil {
		if err := l.Met(ctx, d.id, who.ID); err != nil {
			return err
		}
	}
	return d.replica.remember(ctx, who)
}

// remember records the addresses of a member. Given ones precede those on record, and those of a connected peer replace
// them.
func (r *Replica) remember(ctx context.Context, who peer.AddrInfo) error {
	a, err := authorOf(who.ID)
	if err != nil || a == r.author {
		return nil // no member has such a key
	}
	known := r.connectedAddrs(who.ID)
	if len(known) == 0 {
		known = r.addresses.get(a)
	}
	addrs := slices.Clone(who.Addrs)
	for _, k := range known {
		if !slices.ContainsFunc(addrs, k.Equal) {
			addrs = append(addrs, k)
		}
	}
	if len(addrs) == 0 {
		return nil
	}
	return r.putAddresses(ctx, a, wire.AppendAddrs(nil, addrs))
}

// putAddresses writes an entry if it has changed. Nil deletes it.
func (r *Replica) putAddresses(ctx context.Context, a commit.Author, entry []byte) error {
	b := &r.addresses
	if err := b.writing.take(ctx); err != nil {
		return err
	}
	defer b.writing.release()
	b.mu.Lock()
	old, n := b.entries[a], len(b.entries)
	b.mu.Unlock()
	if bytes.Equal(old, entry) || old == nil && n >= addressesMax {
		return nil
	}
	if err := r.store.PutAddresses(ctx, a, entry); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.entries[a] = entry; entry == nil {
		delete(b.entries, a)
	}
	return nil
}

// connectedAddrs returns the addresses of a peer if it is connected: first those at the IP address of a connection, then
// public ones.
func (r *Replica) connectedAddrs(p peer.ID) []ma.Multiaddr {
	h := r.o.Host
	if h == nil {
		return nil
	}
	conns := h.Network().ConnsToPeer(p)
	if len(conns) == 0 {
		return nil
	}
	distance := func(a ma.Multiaddr) int {
		switch {
		case len(a) > 0 && slices.ContainsFunc(conns, func(c network.Conn) bool { at := c.RemoteMultiaddr(); return len(at) > 0 && at[0].Equal(&a[0]) }):
			return 0
		case manet.IsPublicAddr(a):
			return 1
		}
		return 2
	}
	return slices.SortedFunc(slices.Values(h.Peerstore().Addrs(p)), func(a, b ma.Multiaddr) int {
		return cmp.Or(distance(a)-distance(b), a.Compare(b))
	})
}

// pruneAddresses deletes the addresses of peers that share no document now, and shared none at the call before, whose
// result is suspects. The wait spares a ticket's issuer, which is remembered before its document arrives.
func (r *Replica) pruneAddresses(ctx context.Context, suspects map[commit.Author]bool) map[commit.Author]bool {
	r.mu.Lock()
	docs := len(r.private)
	r.mu.Unlock()
	if consult(r, (*mesh.Table).Len) < docs { // the members of some are unknown
		return nil
	}
	r.addresses.mu.Lock()
	all := slices.Collect(maps.Keys(r.addresses.entries))
	r.addresses.mu.Unlock()
	next := make(map[commit.Author]bool)
	for _, a := range all {
		if !r.knows(a) && (!suspects[a] || r.putAddresses(ctx, a, nil) != nil) {
			next[a] = true
		}
	}
	return next
}

// answerLocate tells a member where the other members of its documents are.
func (r *Replica) answerLocate(st *stream, from peer.ID, request []byte) error {
	wanted, err := wire.DecodeLocate(request)
	if err != nil {
		return err
	}
	asker, _ := authorOf(from) // the zero key is no member
	answer := []byte{byte(wire.OK)}
	for _, a := range wanted {
		var addrs []ma.Multiaddr
		if p, err := peerOf(a); err == nil && consult(r, func(t *mesh.Table) bool { return t.Together(asker, a) }) {
			if addrs = r.connectedAddrs(p); len(addrs) == 0 {
				addrs = r.addresses.get(a)
			}
		}
		answer = wire.AppendAddrs(answer, addrs)
	}
	_, err = st.Write(answer)
	return err
}

// requestAddrs asks a connected member where another one is. A failure has no addresses.
func (r *Replica) requestAddrs(ctx context.Context, from peer.ID, of commit.Author) []ma.Multiaddr {
	ctx, cancel := context.WithTimeout(undialled(ctx), hearTimeout)
	defer cancel()
	st, status, err := r.exchange(ctx, from, wire.PrivateProtocol, wire.AppendLocate(nil, []commit.Author{of}))
	if err != nil {
		return nil
	}
	defer st.release()
	data, err := st.rest(wire.LocationsSizeMax)
	if err != nil || status != wire.OK {
		return nil
	}
	lists, err := wire.DecodeAddrs(data, 1)
	if err != nil {
		r.o.Judge.Report(from, FaultMalformed)
		return nil
	}
	return lists[0]
}
