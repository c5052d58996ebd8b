package dht

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// snapshotPeersMax and snapshotAddrsMax bound the snapshot, to some 100 KiB. A table
	// has 20 peers at each distance: 180 of a network of 5,000, 350 of a million. One that
	// was cut short would leave the node without neighbours, or blind to a part of the
	// network, until the first refresh.
	snapshotPeersMax = 512
	snapshotAddrsMax = 8
	snapshotSizeMax  = 1 << 20 // the largest snapshot that is loaded, in bytes
	// snapshotAgeMax is how long a peer is kept without being seen again.
	snapshotAgeMax  = 30 * 24 * time.Hour
	snapshotVersion = 1
)

// snapshotError describes an unusable routing-table snapshot.
type snapshotError struct{ What string }

func (e *snapshotError) Error() string {
	return "read routing-table snapshot: " + e.What
}

// snapshot is the routing table as it is saved, as JSON.
type snapshot struct {
	Version   int
	Refreshed int64 `json:",omitempty"` // Unix seconds
	Sizes     []int `json:",omitempty"` // the census's samples
	Peers     []knownPeer
}

// knownPeer is a peer that was once in the table.
type knownPeer struct {
	peer.AddrInfo
	Seen time.Time
}

// MarshalJSON overrides the embedded AddrInfo's method, which would omit Seen.
func (p knownPeer) MarshalJSON() ([]byte, error) {
	return json.Marshal(knownPeerJSON{p.ID, addrStrings(p.Addrs), p.Seen.Unix()})
}

// UnmarshalJSON skips addresses whose protocols this build does not know.
func (p *knownPeer) UnmarshalJSON(b []byte) error {
	var raw knownPeerJSON
	if err := json.Unmarshal(b, &raw); err != nil {
		return err
	}
	*p = knownPeer{peer.AddrInfo{ID: raw.ID}, time.Unix(raw.Seen, 0)}
	for _, s := range raw.Addrs[:min(len(raw.Addrs), snapshotAddrsMax)] {
		if a, err := ma.NewMultiaddr(s); err == nil {
			p.Addrs = append(p.Addrs, a)
		}
	}
	return nil
}

type knownPeerJSON struct {
	ID    peer.ID
	Addrs []string
	Seen  int64 // Unix seconds
}

func addrStrings(addrs []ma.Multiaddr) []string {
	s := make([]string, 0, min(len(addrs), snapshotAddrsMax))
	for _, a := range maddr.BrowsersLast(addrs)[:min(len(addrs), snapshotAddrsMax)] {
		s = append(s, a.String())
	}
	return s
}

func decodeSnapshot(b []byte) (snapshot, error) {
	var s snapshot
	if len(b) > snapshotSizeMax {
		return s, &snapshotError{fmt.Sprintf("%d bytes, more than %d", len(b), snapshotSizeMax)}
	}
	if err := json.Unmarshal(b, &s); err != nil {
		return snapshot{}, &snapshotError{err.Error()}
	}
	if s.Version != snapshotVersion {
		return snapshot{}, &snapshotError{fmt.Sprintf("unknown version %d", s.Version)}
	}
	s.Peers = slices.DeleteFunc(s.Peers, func(p knownPeer) bool {
		return p.ID.Validate() != nil || len(p.Addrs) == 0
	})
	s.Sizes = slices.DeleteFunc(s.Sizes, func(n int) bool { return n <= 0 })
	s.Sizes = s.Sizes[:min(len(s.Sizes), censusMax)]
	s.Peers = s.Peers[:min(len(s.Peers), snapshotPeersMax)]
	return s, nil
}

// merge combines the current peers with older ones, the most recently seen first, within the snapshot's limits.
func merge(now, old []knownPeer, at time.Time) []knownPeer {
	seen := make(map[peer.ID]bool, len(now))
	all := make([]knownPeer, 0, len(now)+len(old))
	for _, p := range slices.Concat(now, old) {
		if !seen[p.ID] && len(p.Addrs) > 0 && at.Sub(p.Seen) < snapshotAgeMax {
			seen[p.ID] = true
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b knownPeer) int { return cmp.Compare(b.Seen.Unix(), a.Seen.Unix()) })
	return all[:min(len(all), snapshotPeersMax)]
}

// snapshots stores the routing table between runs.
type snapshots struct {
	store ds.Batching
	key   ds.Key
}

// load returns no peers when there is no snapshot yet.
func (s *snapshots) load(ctx context.Context) (snapshot, error) {
	b, err := s.store.Get(ctx, s.key)
	if errors.Is(err, ds.ErrNotFound) {
		return snapshot{}, nil
	}
	if err != nil {
		return snapshot{}, err
	}
	return decodeSnapshot(b)
}

func (s *snapshots) save(ctx context.Context, snap snapshot) error {
	b, err := json.Marshal(snap)
	if err != nil {
		return err
	}
	if err := s.store.Put(ctx, s.key, b); err != nil {
		return err
	}
	return s.store.Sync(ctx, s.key)
}
