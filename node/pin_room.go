package node

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

const (
	// measuredBatch is how many nodes of a version are fetched at a time to learn its size.
	measuredBatch = 256
	// measuredSizeMin is the size of those nodes, in bytes, at which the sum so far is first compared with the room.
	measuredSizeMin = 4 << 20
	// roomStep is how many bytes must be freed before a version that has filled the repo is fetched again.
	roomStep = 1 << 20
	// shortageTimeMax is when a version is tried again in any case. A raised quota shows in no figure of the disk.
	shortageTimeMax = 6 * time.Hour
)

// checkVersionFits returns the bytes that the repo lacks of the DAG next, and disk.ErrFull if it has no room for them.
// old is a stored DAG, or undefined. The sizes are the publisher's claims, so a fetch may still run out of room.
func (n *Node) checkVersionFits(ctx context.Context, reader access.Reader, old, next cid.Cid) (need int64, _ error) {
	if n.disk == nil {
		return 0, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m := &versionMeter{n: n, session: n.newSession(ctx, reader), checkAt: measuredSizeMin, leafSizes: make(map[cid.Cid]int64)}
	m.session.expectUpdate(n.holders.AudienceOfPin(reader, old, next)).setRoots(old, next, nil)

	// As a rule the whole version fits into the free space, which its root shows.
	root, err := m.session.Get(ctx, next)
	if err != nil {
		return 0, err
	}
	links, _ := codec.Links(root) // the fetch reports a malformed block
	claimed := uint64(root.Size())
	for _, l := range links {
		claimed += min(l.Tsize, math.MaxInt64/block.SizeMax)
	}
	if n.disk.Shortage(int64(claimed)) == 0 {
		return 0, nil
	}

	stored := dag.Walker{Blocks: n.store, IsLeaf: n.files.IsLeaf}
	err = stored.Changes(ctx, old, next, func(level []cid.Cid) ([]cid.Cid, error) { return m.addLevel(ctx, level) })
	if err != nil {
		return m.need, err
	}
	return m.need, n.collector.CheckRoom(ctx, m.need, nil)
}

// A versionMeter sums up the missing blocks of a DAG. It fetches the nodes, and takes the sizes of leaves from their links.
type versionMeter struct {
	n       *Node
	session *Session

	need      int64             // bytes
	fetched   int64             // the part of need that is nodes
	checkAt   int64             // the value of fetched at which need is next compared with the room
	leafSizes map[cid.Cid]int64 // of the next level
}

// addLevel counts a level of the DAG, and returns the next. It gives up once the sum is too large, since small files may
// be nodes too.
func (m *versionMeter) addLevel(ctx context.Context, level []cid.Cid) (below []cid.Cid, _ error) {
	var nodes []cid.Cid
	missing := make(map[cid.Cid]bool)
	for _, c := range level {
		_, err := m.n.store.Size(ctx, c)
		if size, isLeaf := m.leafSizes[c]; !isLeaf {
			nodes = append(nodes, c)
			missing[c] = err != nil
		} else if err != nil {
			m.need += size
		}
	}
	clear(m.leafSizes)

	for batch := range slices.Chunk(nodes, measuredBatch) {
		m.session.Prefetch(ctx, batch...)
		for _, c := range batch {
			b, err := m.session.Get(ctx, c)
			if err != nil {
				return nil, err
			}
			if missing[c] {
				m.need += int64(b.Size())
				m.fetched += int64(b.Size())
			}
			below = append(below, m.linksOf(b)...)
		}

		if m.fetched >= m.checkAt {
			m.checkAt = 2 * m.fetched
			if err := m.n.collector.CheckRoom(ctx, m.need, nil); err != nil {
				return nil, err
			}
		}
	}
	return below, nil
}

// linksOf returns the links of a node, and notes the sizes of its leaves. A part of a file that is no larger than a block
// counts as one.
func (m *versionMeter) linksOf(b block.Block) (cids []cid.Cid) {
	node, err := codec.Decode(b)
	if err != nil {
		return nil // only UnixFS declares sizes
	}
	isFolder := node.Type == codec.TypeDir || node.Type == codec.TypeShard
	for _, l := range node.Links {
		isSmallPart := !isFolder && l.Tsize <= block.SizeMax
		if l.Cid.Type() == cid.Raw || isSmallPart {
			m.leafSizes[l.Cid] = int64(min(l.Tsize, block.SizeMax))
		}
		cids = append(cids, l.Cid)
	}
	return cids
}

// A shortage keeps a pin from fetching a version again while the repo has no room for it. The zero value is none.
type shortage struct {
	version cid.Cid
	since   time.Time
	err     error
	need    int64 // bytes, by checkVersionFits
	roomMin int64 // bytes; above the room in which a fetch has failed, or 0 if none has
}

// lasts reports whether another attempt at a version would fail as the last did.
func (s shortage) lasts(ctx context.Context, n *Node, version cid.Cid) bool {
	if s.version != version || time.Since(s.since) > shortageTimeMax {
		return false
	}
	if s.roomMin > 0 {
		return n.collector.Room(ctx) < s.roomMin
	}
	return n.collector.CheckRoom(ctx, s.need, nil) != nil
}

// fetchIfRoom stores the version next of a pin, unless it cannot fit. It keeps the pin's shortage up to date.
func (n *Node) fetchIfRoom(ctx context.Context, reader access.Reader, old, next cid.Cid, s *shortage) error {
	if s.lasts(ctx, n, next) {
		return s.err
	}
	*s = shortage{}

	need, err := n.checkVersionFits(ctx, reader, old, next)
	if errors.Is(err, disk.ErrFull) {
		*s = shortage{version: next, since: time.Now(), err: err, need: need}
	}
	if err != nil {
		return err
	}

	err = n.collector.WithRoom(ctx, func() error { return n.fetchChanges(ctx, reader, old, next) })
	if errors.Is(err, disk.ErrFull) && n.disk != nil {
		*s = shortage{version: next, since: time.Now(), err: err, roomMin: n.collector.Room(ctx) + roomStep}
	}
	return err
}
