// Package addrbook remembers the addresses of the members of private documents across restarts, so that a node can
// dial them without a lookup. One bounded [Book] serves all documents.
//
// Invariant: an entry is on disk before it is in memory.
package addrbook

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// addressesMax is the number of members whose addresses are remembered. Others are searched for.
const addressesMax = 8192

// Book holds the last known addresses of members, for all private documents together.
type Book struct {
	store   *store.Store
	host    host.Host
	self    commit.Author
	writing lock.Mutex // held across I/O

	mu      sync.Mutex
	entries map[commit.Author][]byte // as in wire.AppendAddrs
}

// Open reads the book of the device self. The host may be nil.
func Open(ctx context.Context, s *store.Store, h host.Host, self commit.Author) (*Book, error) {
	entries, err := s.Addresses(ctx)
	return &Book{store: s, host: h, self: self, entries: entries}, err
}

// Current returns the addresses of a member's connection, or else those on record.
func (b *Book) Current(a commit.Author) []ma.Multiaddr {
	if addrs := b.connectedAddrs(roster.Peer(a)); len(addrs) > 0 {
		return addrs
	}
	return b.Get(a)
}

// Get returns the addresses on record.
func (b *Book) Get(a commit.Author) []ma.Multiaddr {
	b.mu.Lock()
	defer b.mu.Unlock()
	if lists, err := wire.DecodeAddrs(b.entries[a], 1); err == nil {
		return lists[0]
	}
	return nil
}

// Remember records the addresses of a member. Given ones precede those on record, and those of a connected peer replace
// them.
func (b *Book) Remember(ctx context.Context, who peer.AddrInfo) error {
	a, err := roster.Device(who.ID)
	if err != nil || a == b.self {
		return nil // no member has such a key
	}
	addrs := slices.Clone(who.Addrs)
	for _, k := range b.Current(a) {
		if !slices.ContainsFunc(addrs, k.Equal) {
			addrs = append(addrs, k)
		}
	}
	if len(addrs) == 0 {
		return nil
	}
	return b.put(ctx, a, wire.AppendAddrs(nil, maddr.WithoutTwins(addrs)))
}

// put writes an entry if it has changed. Nil deletes it.
func (b *Book) put(ctx context.Context, a commit.Author, entry []byte) error {
	if err := b.writing.Take(ctx); err != nil {
		return err
	}
	defer b.writing.Unlock()
	b.mu.Lock()
	old, n := b.entries[a], len(b.entries)
	b.mu.Unlock()
	noRoom := old == nil && n >= addressesMax
	if noRoom || bytes.Equal(old, entry) {
		return nil
	}
	if err := b.store.PutAddresses(ctx, a, entry); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if entry == nil {
		delete(b.entries, a)
	} else {
		b.entries[a] = entry
	}
	return nil
}

// connectedAddrs returns the addresses of a peer if it is connected: first those at the IP address of a connection, then
// public ones.
func (b *Book) connectedAddrs(p peer.ID) []ma.Multiaddr {
	h := b.host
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

// Prune deletes the addresses of peers that share no document now, and shared none at the previous call. It returns the
// suspects to pass to the next call. The delay spares a ticket's issuer, which is remembered before its document
// arrives.
func (b *Book) Prune(ctx context.Context, isMember func(commit.Author) bool, suspects map[commit.Author]bool) map[commit.Author]bool {
	b.mu.Lock()
	all := slices.Collect(maps.Keys(b.entries))
	b.mu.Unlock()
	next := make(map[commit.Author]bool)
	for _, a := range all {
		if !isMember(a) && (!suspects[a] || b.put(ctx, a, nil) != nil) {
			next[a] = true
		}
	}
	return next
}

// Restore copies the addresses of the members that this replica cannot locate.
func (b *Book) Restore(ctx context.Context, from *Book, members []crdt.Device) error {
	for _, m := range members {
		device := m.Card.Device
		if addrs := from.Get(device); len(addrs) > 0 && len(b.Get(device)) == 0 {
			if err := b.put(ctx, device, wire.AppendAddrs(nil, addrs)); err != nil {
				return err
			}
		}
	}
	return nil
}
