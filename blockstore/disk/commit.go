package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Limits of a group, which share one sync. A larger Put is cut into several.
const (
	groupBytesMax  = 32 << 20
	groupBlocksMax = 8192
	// requestsMax is the capacity of the committer's queue. Further callers block until it has space.
	requestsMax = 256
)

// request is work for the committer. The blocks to write come first.
type request struct {
	blocks  []block.Block
	moves   []index.Change // of the blocks, one each, if they are copies made by compaction
	changes []index.Change // of the index alone
	forget  uint32         // segment that is gone
	cut     index.Position // where to truncate a segment, which is not the active one
	seal    bool           // begin a new segment
	bytes   int64          // of the blocks
	err     error
	done    chan error // buffered
}

// committer is the one goroutine that changes segments and index.
type committer struct {
	s        *Store
	requests chan *request
	stop     chan struct{}
	stopped  chan struct{}
	groups   atomic.Int64

	// The following belong to the goroutine.
	active *segment.Writer // nil: the next write begins a segment
	end    index.Position  // of the active segment; its number is the last one even if there is no file
	broken error
}

// newCommitter makes the committer that goes on at the given position.
func newCommitter(s *Store, at appendPoint) *committer {
	return &committer{
		s: s, requests: make(chan *request, requestsMax),
		stop: make(chan struct{}), stopped: make(chan struct{}),
		active: at.writer, end: at.Position,
	}
}

// submit queues requests and waits for their results. If ctx ends first, the work may still be done.
func (c *committer) submit(ctx context.Context, rs ...*request) error {
	for _, r := range rs {
		r.done = make(chan error, 1)
		select {
		case c.requests <- r:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	var first error
	for _, r := range rs {
		select {
		case err := <-r.done:
			first = cmp.Or(first, err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return first
}

// close ends the goroutine. submit must not be called afterwards.
func (c *committer) close() error {
	close(c.stop)
	<-c.stopped
	if c.active == nil {
		return c.broken
	}
	if err := c.active.Close(); c.broken == nil {
		return err
	}
	return c.broken
}

func (c *committer) run() {
	defer close(c.stopped)
	for {
		select {
		case r := <-c.requests:
			c.serve(c.gather(r))
		case <-c.stop:
			// Callers that gave up waiting may have left work in the queue.
			for {
				select {
				case r := <-c.requests:
					c.serve(c.gather(r))
				default:
					return
				}
			}
		}
	}
}

// gather returns first and the queued requests, up to the limits of a group.
func (c *committer) gather(first *request) []*request {
	group := []*request{first}
	blocks, size := len(first.blocks), first.bytes
	for blocks < groupBlocksMax && size < groupBytesMax {
		select {
		case r := <-c.requests:
			group = append(group, r)
			blocks, size = blocks+len(r.blocks), size+r.bytes
		default:
			return group
		}
	}
	return group
}

// serve commits a group. If there is no room for all of it, each request is judged alone: a Put
// must neither fail for the size of its neighbours nor follow a compaction into the reserve.
func (c *committer) serve(group []*request) {
	var need int64
	for _, r := range group {
		need += SpaceFor(r.blocks)
	}
	if len(group) > 1 && c.s.checkSpace(need, false) != nil {
		for i := range group {
			c.serve(group[i : i+1])
		}
		return
	}
	end := c.s.writes.Begin(c.s.dir)
	err := c.commit(group)
	end()
	c.groups.Add(1)
	for _, r := range group {
		if r.err == nil {
			r.err = err
		}
		r.done <- r.err
	}
}

// commit does the work of a group: segment, sync, index. Its error applies to all requests. An error that
// concerns only some is in their err field.
func (c *committer) commit(group []*request) error {
	if c.broken != nil {
		return c.broken
	}

	// Sealing precedes the check of the index, because a repair seals the active segment while the index is damaged.
	for _, r := range group {
		if r.seal {
			c.seal()
		}
	}
	if c.s.index().Incomplete() {
		return ErrIndex
	}
	if err := c.s.CheckMount(); err != nil {
		return err
	}

	b, err := c.plan(group)
	if err != nil {
		return err
	}

	// The blocks become durable before the index lists them. If they cannot be written, as on a full disk, only the
	// requests with blocks fail. The deletions still go ahead, unless the failure has broken the store.
	var mark *index.Position
	if len(b.blocks) > 0 {
		if err := c.write(b); err != nil {
			for _, r := range group {
				if len(r.blocks) > 0 {
					r.err = err
				}
			}
			b.dropBlocks()
		} else {
			mark = &c.end
		}
	}
	if c.broken != nil {
		return c.broken
	}

	if len(b.changes) > 0 || mark != nil {
		if _, err := c.s.index().Update(b.changes, mark); err != nil {
			return c.indexFailed(err)
		}
	}

	for _, r := range group {
		if err := c.discardSegmentData(r); err != nil {
			return err
		}
	}
	return nil
}

// discardSegmentData forgets or truncates the segment that a request names.
func (c *committer) discardSegmentData(r *request) error {
	if r.forget != 0 {
		return c.indexFailed(c.s.index().Forget(r.forget))
	}
	if r.cut.Segment == 0 {
		return nil
	}
	if c.end.Segment == r.cut.Segment { // the mark must not point behind the end
		c.end = r.cut
		if _, err := c.s.index().Update(nil, &c.end); err != nil {
			return c.indexFailed(err)
		}
	}
	if err := c.s.segs.Trim(r.cut.Segment, r.cut.Offset); err != nil {
		return c.segmentFailed(err)
	}
	return nil
}

// write appends the batch's blocks to the active segment, durably. On a full
// disk nothing changes; any other error breaks the store.
func (c *committer) write(b *batch) error {
	err := c.s.checkSpace(SpaceFor(b.blocks), b.urgent)
	if err == nil {
		err = c.s.roomForIndex()
	}
	if err != nil {
		return fmt.Errorf("put %d blocks: %w", len(b.blocks), err)
	}
	for from := 0; from < len(b.blocks); {
		n := c.fitting(b.blocks[from:])
		if n == 0 {
			c.seal()
		}
		if c.active == nil {
			if err := c.begin(); err != nil {
				return fmt.Errorf("put %d blocks: %w", len(b.blocks), err)
			}
			n = max(1, c.fitting(b.blocks[from:]))
		}
		if err := c.append(b.blocks[from:from+n], b.places[from:from+n]); err != nil {
			return err
		}
		from += n
	}
	return nil
}

// fitting returns how many of the blocks still go into the active segment.
func (c *committer) fitting(blocks []block.Block) int {
	size := c.end.Offset
	for i, b := range blocks {
		size += int64(b.Size()) + segment.SectionHeaderMax
		if size > c.s.opts.SegmentSizeMax {
			return i
		}
	}
	return len(blocks)
}

// append durably writes blocks at the end of the active segment, and fills in their places.
func (c *committer) append(blocks []block.Block, places []*index.Location) error {
	sums := make([]uint32, len(blocks))
	var summing sync.WaitGroup
	summing.Go(func() { // while the disk is busy
		for i, b := range blocks {
			sums[i] = index.Checksum(b.RawData())
		}
	})
	sections, err := c.active.Append(blocks)
	summing.Wait()
	if err != nil {
		return fmt.Errorf("put blocks: %w", c.segmentFailed(err))
	}
	for i, sec := range sections {
		*places[i] = locateSummed(c.end.Segment, sec, sums[i])
	}
	c.end.Offset = c.active.End()
	return nil
}

// locate returns where a section of a segment is, for the index. Its data was verified.
func locate(n uint32, sec segment.Section) index.Location {
	return locateSummed(n, sec, index.Checksum(sec.Data))
}

func locateSummed(n uint32, sec segment.Section, sum uint32) index.Location {
	p := sec.Cid.Prefix()
	return index.Location{
		Segment: n, Offset: sec.Offset, Header: sec.Header, Size: len(sec.Data),
		Version: p.Version, Codec: p.Codec, Sum: sum,
	}
}

// begin makes the next segment the active one.
func (c *committer) begin() error {
	w, err := c.s.segs.Create(c.end.Segment + 1)
	if err != nil {
		return c.segmentFailed(err)
	}
	c.active, c.end = w, index.Position{Segment: c.end.Segment + 1, Offset: w.End()}
	c.s.reads.now.Store(c.end.Segment)
	return nil
}

// seal ends the active segment, which is durable already.
func (c *committer) seal() {
	if c.active != nil {
		c.active.Close()
		c.active = nil
	}
}

// segmentFailed ends all writing, unless err is a shortage, which has changed nothing.
func (c *committer) segmentFailed(err error) error {
	if errors.Is(err, ErrFull) || volume.IsExhausted(err) {
		return err
	}
	return c.fail(err)
}

// indexFailed ends all writing if err leaves the index in doubt. A full disk does not, and damage is repaired.
func (c *committer) indexFailed(err error) error {
	if errors.Is(err, index.ErrUnsettled) {
		return c.fail(err)
	}
	return err
}

// fail ends all writing, because the content of the disk is no longer known.
func (c *committer) fail(cause error) error {
	if c.broken == nil {
		c.broken = fmt.Errorf("%w: %w", ErrBroken, cause)
		c.s.opts.Logger.Error("disk write failed; the store rejects writes until it is reopened", "dir", c.s.dir, "err", cause)
	}
	return c.broken
}
