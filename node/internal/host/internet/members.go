package internet

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// A private document has no topic, and publishes nothing that derives from it. While a node has a private internet
// document, it provides one key that derives from its own peer ID: the public DHT finds a client behind a NAT by a
// provider record, and rarely by its ID.

// Members finds the members of private documents, on both sides of the border. It implements replica.Locator.
type Members struct {
	*Documents
	DHT *dht.DHT // of the node's network
}

func memberKey(p peer.ID) cid.Cid {
	hash, _ := multihash.Sum([]byte("p2pnode/internet/member/1\x00"+p), multihash.SHA2_256, -1) // cannot fail for SHA-256
	return cid.NewCidV1(cid.Raw, hash)
}

// hold keeps the public side on for an internet document that has no topic. mu is held.
func (d *Documents) hold(doc commit.ID) {
	if _, held := d.held[topicOf(doc)]; !held && !d.side.o.Forbidden {
		d.held[topicOf(doc)] = doc
		d.side.countDocuments(1)
	}
}

// release undoes hold, if that was called. mu is held.
func (d *Documents) release(ctx context.Context, name string) error {
	if _, held := d.held[name]; !held {
		return nil
	}
	delete(d.held, name)
	defer d.side.countDocuments(-1)
	if len(d.held) > 0 || !d.findable {
		return nil
	}
	d.findable = false
	return d.side.records.Unprovide(ctx, memberKey(d.side.o.Host.ID()))
}

// provideMemberKey provides this node's key, if a document is held. mu is held.
func (d *Documents) provideMemberKey(ctx context.Context) error {
	if d.findable || len(d.held) == 0 {
		return nil
	}
	err := d.side.records.Provide(ctx, memberKey(d.side.o.Host.ID()))
	d.findable = err == nil
	return err
}

// isPublic reports whether a peer is a member of an internet document.
func (d *Documents) isPublic(shares func(commit.ID) bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, doc := range d.held {
		if shares(doc) {
			return true
		}
	}
	return false
}

// Met implements replica.Locator.
func (m Members) Met(ctx context.Context, doc commit.ID, p peer.ID) error {
	isInternet, err := m.note(ctx, topicOf(doc), member{p, m.side.Outsider(p)})
	if !isInternet {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(err, m.provideMemberKey(ctx))
}

// Dial implements replica.Locator. A member of an internet document is an outsider unless it is known to be inside.
func (m Members) Dial(ctx context.Context, who peer.AddrInfo, shares func(commit.ID) bool) error {
	h := m.side.o.Host
	if len(who.Addrs) > 0 && m.isPublic(shares) {
		outside{h, m.side.o.Border}.excludeIfUnconnected(who.ID)
	}
	return redial.Dial(ctx, h, who)
}

// Find implements replica.Locator. It searches the public DHT only for a member of an internet document.
func (m Members) Find(ctx context.Context, p peer.ID, shares func(commit.ID) bool) ([]ma.Multiaddr, error) {
	searches := []func(context.Context, peer.ID) (peer.AddrInfo, error){m.findInside}
	if m.isPublic(shares) {
		searches = append(searches, m.findOutside)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		addrs []ma.Multiaddr
		err   error
	}
	results := make(chan result)
	for _, search := range searches {
		go func() { who, err := search(ctx, p); results <- result{who.Addrs, err} }()
	}
	var all result
	for range searches {
		r := <-results
		all.addrs, all.err = append(all.addrs, r.addrs...), errors.Join(all.err, r.err)
		if len(r.addrs) > 0 {
			cancel()
		}
	}
	if len(all.addrs) > 0 {
		return all.addrs, nil
	}
	return nil, all.err
}

// findInside searches the node's network, but for no outsider: the lookup would dial it, and so admit it.
func (m Members) findInside(ctx context.Context, p peer.ID) (peer.AddrInfo, error) {
	if m.side.o.Border.excluded(p) {
		return peer.AddrInfo{}, errOutsider
	}
	return m.DHT.FindPeer(ctx, p)
}

func (m Members) findOutside(ctx context.Context, p peer.ID) (peer.AddrInfo, error) {
	for who, err := range m.side.findProviders(ctx, memberKey(p)) {
		if err == nil && who.ID == p && len(who.Addrs) > 0 {
			return who, nil
		}
	}
	return m.side.dht.FindPeer(ctx, p)
}
