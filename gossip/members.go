package gossip

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// membersMax is how many members of a topic are remembered.
	membersMax = 8
	// memberAddrsMax is how many addresses of each member are remembered.
	memberAddrsMax = 8
	// pageSizeMax is the largest page that is decoded, in bytes.
	pageSizeMax = 64 << 10
	pageVersion = 1

	membersPrefix = "/gossip/members"
	awakeKey      = "/gossip/awake"
)

// member is a peer that has shared a topic with this one.
type member struct {
	peer.AddrInfo
	introduced bool // by Gossip.Introduce, and not merely by its own subscription
}

// book stores the members of topics, so that they find each other again after all were offline:
//
//	/gossip/members/<hex of the topic's key> → page, as JSON
//	/gossip/awake → roughly when this peer last ran: Unix seconds, 8 bytes, big-endian
//
// A page lists the newest member first. Every advertised topic has a page, which is empty if no member was met.
type book struct {
	store ds.Batching
	// change is held across the store's I/O on purpose: pages have one writer at a time.
	change sync.Mutex
	// cache holds the stored members of up to TopicsMax topics, guarded by change. It saves a read for every peer
	// that connects, and in a large topic hardly any of them changes the page.
	cache map[topicKey][]member
}

// page is the stored list of one topic's members.
type page struct {
	Version int
	Members []memberJSON
}

type memberJSON struct {
	ID    peer.ID
	Addrs []string
	Told  bool `json:",omitempty"`
}

// topicKey is a hash of a topic's name. An observer cannot derive the name from it, but can confirm a guess.
type topicKey [sha256.Size]byte

func keyOf(topic string) topicKey {
	if isPlain(topic) {
		return sha256.Sum256([]byte("floodsub:" + topic)) // the key that Kubo's subscribers provide
	}
	return sha256.Sum256([]byte("p2pnode/gossip/members/1\x00" + topic))
}

// cid returns the key as a CID for the Finder. It looks like that of any block.
func (k topicKey) cid() cid.Cid {
	hash, err := multihash.Encode(k[:], multihash.SHA2_256)
	if err != nil {
		panic("gossip: " + err.Error()) // cannot happen with 32 bytes
	}
	return cid.NewCidV1(cid.Raw, hash)
}

func (k topicKey) page() ds.Key { return ds.RawKey(membersPrefix + "/" + hex.EncodeToString(k[:])) }

func encodePage(members []member) ([]byte, error) {
	p := page{Version: pageVersion}
	for _, m := range members {
		j := memberJSON{ID: m.ID, Told: m.introduced}
		for _, a := range m.Addrs {
			j.Addrs = append(j.Addrs, a.String())
		}
		p.Members = append(p.Members, j)
	}
	return json.Marshal(p)
}

// decodePage skips addresses whose protocols this build does not know.
func decodePage(b []byte) ([]member, error) {
	var p page
	if len(b) > pageSizeMax {
		return nil, fmt.Errorf("%d bytes, more than %d", len(b), pageSizeMax)
	}
	if err := json.Unmarshal(b, &p); err != nil {
		return nil, err
	}
	if p.Version != pageVersion {
		return nil, fmt.Errorf("unknown version %d", p.Version)
	}
	var members []member
	for _, j := range p.Members[:min(len(p.Members), membersMax)] {
		m := member{peer.AddrInfo{ID: j.ID}, j.Told}
		for _, s := range j.Addrs[:min(len(j.Addrs), memberAddrsMax)] {
			if a, err := ma.NewMultiaddr(s); err == nil {
				m.Addrs = append(m.Addrs, a)
			}
		}
		if j.ID.Validate() == nil && len(m.Addrs) > 0 {
			members = append(members, m)
		}
	}
	return members, nil
}

// members reads a topic's page. A damaged page counts as empty, and will be overwritten.
func (b *book) members(ctx context.Context, topic string) ([]member, error) {
	data, err := b.store.Get(ctx, keyOf(topic).page())
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read members of topic %q: %w", topic, err)
	}
	members, err := decodePage(data)
	if err != nil {
		return nil, nil
	}
	return members, nil
}

// cachedMembers is members through the cache. change is held.
func (b *book) cachedMembers(ctx context.Context, topic string) ([]member, error) {
	key := keyOf(topic)
	if members, ok := b.cache[key]; ok {
		return members, nil
	}
	members, err := b.members(ctx, topic)
	if err != nil {
		return nil, err
	}
	if b.cache == nil || len(b.cache) >= TopicsMax {
		b.cache = make(map[topicKey][]member)
	}
	b.cache[key] = members
	return members, nil
}

// note durably records m as a member of the topics. connected decides which member a full page evicts.
func (b *book) note(ctx context.Context, topics []string, m member, connected func(peer.ID) bool) error {
	m.Addrs = maddr.BrowsersLast(m.Addrs)[:min(len(m.Addrs), memberAddrsMax)]
	if len(m.Addrs) == 0 {
		return nil
	}

	b.change.Lock()
	defer b.change.Unlock()

	// All changed pages share one batch and one sync. Usually no page changes, and then nothing is written.
	var batch ds.Batch
	for _, topic := range topics {
		before, err := b.cachedMembers(ctx, topic)
		if err != nil {
			return err
		}
		after, changed := insertMember(before, m, connected)
		if !changed {
			continue
		}

		// The cached page is dropped instead of updated, because the write may still fail.
		delete(b.cache, keyOf(topic))
		data, err := encodePage(after)
		if err == nil && batch == nil {
			batch, err = b.store.Batch(ctx)
		}
		if err == nil {
			err = batch.Put(ctx, keyOf(topic).page(), data)
		}
		if err != nil {
			return fmt.Errorf("record member of topic %q: %w", topic, err)
		}
	}
	if batch == nil {
		return nil
	}

	err := batch.Commit(ctx)
	if err == nil {
		err = b.sync(ctx)
	}
	if err != nil {
		return fmt.Errorf("record member of %d topics: %w", len(topics), err)
	}
	return nil
}

func (b *book) sync(ctx context.Context) error { return b.store.Sync(ctx, ds.NewKey("/gossip")) }

// createPage durably creates an empty page unless there is one, and reports whether it did.
func (b *book) createPage(ctx context.Context, key topicKey) (fresh bool, err error) {
	b.change.Lock()
	defer b.change.Unlock()
	if has, err := b.has(ctx, key); has || err != nil {
		return false, err
	}
	data, err := encodePage(nil)
	if err == nil {
		err = b.store.Put(ctx, key.page(), data)
	}
	if err == nil {
		err = b.sync(ctx)
	}
	return true, err
}

// has reports whether a topic has a page.
func (b *book) has(ctx context.Context, key topicKey) (bool, error) {
	return b.store.Has(ctx, key.page())
}

// keys lists the topics that have a page.
func (b *book) keys(ctx context.Context) (keys []topicKey, err error) {
	for e, err := range ds.QueryIter(ctx, b.store, query.Query{Prefix: membersPrefix, KeysOnly: true}) {
		if err != nil {
			return nil, fmt.Errorf("list topics: %w", err)
		}
		raw, err := hex.DecodeString(ds.RawKey(e.Key).BaseNamespace())
		if err != nil || len(raw) != len(topicKey{}) {
			return nil, fmt.Errorf("list topics: %s is not a key", e.Key)
		}
		keys = append(keys, topicKey(raw))
	}
	return keys, nil
}

// drop removes a page.
func (b *book) drop(ctx context.Context, key topicKey) error {
	b.change.Lock()
	defer b.change.Unlock()
	delete(b.cache, key)
	if has, err := b.store.Has(ctx, key.page()); err != nil || !has { // a write would sync the disk
		return err
	}
	return b.store.Delete(ctx, key.page())
}

// noteRunning records that this peer runs now. It returns the time since the last record, or zero if there is none.
func (b *book) noteRunning(ctx context.Context, now time.Time) (away time.Duration, err error) {
	b.change.Lock()
	defer b.change.Unlock()
	before, err := b.store.Get(ctx, ds.RawKey(awakeKey))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return 0, err
	}
	if len(before) == 8 {
		away = now.Sub(time.Unix(int64(binary.BigEndian.Uint64(before)), 0))
	}
	return away, b.store.Put(ctx, ds.RawKey(awakeKey), binary.BigEndian.AppendUint64(nil, uint64(now.Unix())))
}

// insertMember adds m to a topic's list, and reports whether the list has changed. A full list evicts a member of
// lower priority than m, so that strangers that join a topic do not push out an awaited peer. Disconnected members
// go before connected ones, then those that were not introduced, then the oldest.
func insertMember(list []member, m member, connected func(peer.ID) bool) (_ []member, changed bool) {
	// A listed member moves to the front only with news: an unknown first address, or its introduction.
	if i := slices.IndexFunc(list, func(o member) bool { return o.ID == m.ID }); i >= 0 {
		old := list[i]
		known := slices.ContainsFunc(old.Addrs, m.Addrs[0].Equal)
		if known && (old.introduced || !m.introduced) {
			return list, false
		}
		m.introduced = m.introduced || old.introduced
		list = slices.Delete(slices.Clone(list), i, i+1)
	}
	list = append([]member{m}, list...)
	if len(list) <= membersMax {
		return list, true
	}

	// The list is one too long. It is newest first, so the search ends on the oldest member of the lowest priority.
	priority := func(o member) int {
		switch away := !connected(o.ID) && o.ID != m.ID; {
		case away && !o.introduced:
			return 0
		case away:
			return 1
		case !o.introduced:
			return 2
		}
		return 3
	}
	own := priority(m)
	last, least := 0, own
	for i := range list {
		if w := priority(list[i]); w <= least {
			last, least = i, w
		}
	}
	if least == own {
		return list[1:], false // replacing an equal would rewrite a large topic's page for ever
	}
	return slices.Delete(list, last, last+1), true
}
