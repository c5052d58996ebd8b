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
)

const (
	// membersMax is how many members of a topic are remembered.
	membersMax = 8
	// memberAddrsMax is how many addresses of each.
	memberAddrsMax = 8
	// pageSizeMax is how many bytes of a page are read.
	pageSizeMax = 64 << 10
	pageVersion = 1

	membersPrefix = "/gossip/members"
	awakeKey      = "/gossip/awake"
)

// member is somebody who was in a topic with this peer.
type member struct {
	peer.AddrInfo
	introduced bool // see Introduce
}

// book is where members are kept, so that they meet again when all were away:
//
//	/gossip/members/<hex of the topic's key> → page, as JSON
//	/gossip/awake → when this peer ran last, about: Unix seconds, 8 bytes, big-endian
//
// Who was noted last comes first. A topic in which this peer can be found has a page, empty if nobody was
// met there.
type book struct {
	store ds.Batching
	// change is held across the store's I/O on purpose: pages have one writer at a time.
	change sync.Mutex
	// cache is the members of up to TopicsMax topics as they are in the store, guarded by change. Every
	// peer that connects is noted, and in a large topic hardly any of them changes the page.
	cache map[topicKey][]member
}

// page is what the book has of a topic.
type page struct {
	Version int
	Members []memberJSON
}

type memberJSON struct {
	ID    peer.ID
	Addrs []string
	Told  bool `json:",omitempty"`
}

// topicKey names a topic for those who know its name: whoever sees the key cannot tell which it is, but
// can tell whether it is one that he thinks of.
type topicKey [sha256.Size]byte

func keyOf(topic string) topicKey {
	if isPlain(topic) {
		return sha256.Sum256([]byte("floodsub:" + topic)) // where Kubo's subscribers meet
	}
	return sha256.Sum256([]byte("p2pnode/gossip/members/1\x00" + topic))
}

// cid is the key as a Finder has it. It looks like that of any block.
func (k topicKey) cid() cid.Cid {
	hash, err := multihash.Encode(k[:], multihash.SHA2_256)
	if err != nil {
		panic("gossip: " + err.Error()) // not with 32 bytes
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

// decodePage passes over addresses of kinds that are not known here.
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

// members are those of a topic who are remembered. A page that cannot be read is an empty one: it will
// be written anew.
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

// cachedMembers is members, from memory if the page has not changed since it was read. change is held.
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

// note remembers somebody as a member of topics. When it returns, that is on disk. here tells who is
// connected.
func (b *book) note(ctx context.Context, topics []string, m member, connected func(peer.ID) bool) error {
	m.Addrs = m.Addrs[:min(len(m.Addrs), memberAddrsMax)]
	if len(m.Addrs) == 0 {
		return nil
	}
	b.change.Lock()
	defer b.change.Unlock()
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

// createPage makes a page, unless there is one. When it returns, it is on disk.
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

// has tells whether there is a page.
func (b *book) has(ctx context.Context, key topicKey) (bool, error) {
	return b.store.Has(ctx, key.page())
}

// keys are those of the topics that have a page.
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
	return b.store.Delete(ctx, key.page())
}

// noteRunning notes that this peer runs, and tells for how long it had not: zero if it never has.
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

// insertMember puts a member into the list of a topic, and tells whether it is to be written. Of too many
// go first those who are away and have only said themselves that they are in the topic, then others who
// are away, then others of whom only they have said it; and of the same those who were noted the longest
// ago. So strangers who come into a topic do not push out whom one is waiting for.
func insertMember(list []member, m member, connected func(peer.ID) bool) (_ []member, changed bool) {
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
		return list[1:], false // nobody is worth less: in a large topic that would go on for ever
	}
	return slices.Delete(list, last, last+1), true
}
