package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	pageBits = 8
	// singleReadsMax is up to how many entries single reads are cheaper than a query for their page.
	singleReadsMax = 32
	// sectionSize is roughly how many bytes of commits lie between two recorded tips. An interrupted pull loses that much.
	sectionSize = 512 << 10
)

func pageKey(doc commit.ID, page uint64) string {
	return logPrefix + "/" + doc.String() + "/" + fmt.Sprintf("%08x", page)
}

func entryKey(doc commit.ID, n uint64) ds.Key {
	return key(pageKey(doc, n>>pageBits), fmt.Sprintf("%02x", n&(1<<pageBits-1)))
}

func earlierTipKey(doc commit.ID, n uint64) ds.Key {
	return key(earlierTipsPrefix, doc.String(), fmt.Sprintf("%010x", n))
}

// Append adds commits to the log that ends at t, sets its heads, and returns the new tip. The
// commits and offer, which may be nil, become durable together or not at all.
func (s *Store) Append(ctx context.Context, doc commit.ID, t Tip, blocks []block.Block, heads []crdt.Head, offer *Offer) (Tip, error) {
	b, err := s.ds.Batch(ctx)
	if err == nil {
		t, err = s.appendTo(ctx, b, doc, t, blocks, heads, offer)
	}
	if err != nil {
		return t, fmt.Errorf("store commits of %s: %w", doc, err)
	}
	return t, nil
}

// appendTo is Append starting in the open batch b.
func (s *Store) appendTo(ctx context.Context, b ds.Batch, doc commit.ID, t Tip, blocks []block.Block, heads []crdt.Head, offer *Offer) (Tip, error) {
	b, t, err := s.putEntries(ctx, b, doc, t, blocks)
	if err != nil {
		return t, err
	}
	change := changeOf(doc, blocks...)
	if b, err = s.putRoots(ctx, b, doc, change.Roots); err != nil {
		return t, err
	}
	t.Heads = heads
	if err := b.Put(ctx, key(tipsPrefix, doc.String()), t.encode()); err != nil {
		return t, err
	}
	if offer != nil {
		if err := b.Put(ctx, offerKey(doc, offer.Secret), offer.encode()); err != nil {
			return t, err
		}
	}
	if err := b.Commit(ctx); err != nil {
		return t, err
	}
	s.notify(change)
	return t, nil
}

// putEntries writes commits beyond tip t. It commits batches as they fill, and returns the last one
// still open, with the tip that would cover the commits.
func (s *Store) putEntries(ctx context.Context, b ds.Batch, doc commit.ID, t Tip, blocks []block.Block) (ds.Batch, Tip, error) {
	// Record the present tip as one of the log's Marks if these commits would make its section too large.
	if t.Size > t.sectionStart && t.Size+SizeOf(blocks)-t.sectionStart > sectionSize {
		t.sectionStart = t.Size
		if err := b.Put(ctx, earlierTipKey(doc, t.End), t.encode()); err != nil {
			return b, t, err
		}
	}

	size := 0
	for _, c := range blocks {
		if size > 0 && size+c.Size() > batchSizeMax {
			if err := b.Commit(ctx); err != nil {
				return b, t, err
			}
			var err error
			if b, err = s.ds.Batch(ctx); err != nil {
				return b, t, err
			}
			size = 0
		}

		// Each commit gets its entry in the log, and one in the index that leads from its ID to that entry.
		id, _ := commit.IDOf(c.Cid())
		at := binary.BigEndian.AppendUint64(doc[:], t.End)
		err := errors.Join(b.Put(ctx, entryKey(doc, t.End), c.RawData()), b.Put(ctx, key(commitsPrefix, id.String()), at))
		if err != nil {
			return b, t, err
		}
		size += c.Size()
		t.End++
		t.Size += uint64(c.Size())
	}
	return b, t, nil
}

// SizeOf returns how much the blocks add to the Size of a Tip.
func SizeOf(blocks []block.Block) (size uint64) {
	for _, b := range blocks {
		size += uint64(b.Size())
	}
	return size
}

// Marks returns some earlier tips of the log, oldest first, and then t. The signed heads of each
// prove the commits before it, so a long log can be applied or sent in sections. A section has at
// most sectionSize bytes, or those of a single Append.
func (s *Store) Marks(ctx context.Context, doc commit.ID, t Tip) ([]Tip, error) {
	var tips []Tip
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: earlierTipsPrefix + "/" + doc.String()}) {
		if err != nil {
			return nil, fmt.Errorf("read earlier tips of %s: %w", doc, err)
		}
		m, err := decodeTip(e.Value)
		if err != nil {
			return nil, fmt.Errorf("read earlier tip %s: %w", e.Key, err)
		}
		if m.End < t.End {
			tips = append(tips, m)
		}
	}
	slices.SortFunc(tips, func(a, b Tip) int { return cmp.Compare(a.End, b.End) })
	return append(tips, t), nil
}

// Read yields the commits in entries first to end-1, skipping empty entries.
func (s *Store) Read(ctx context.Context, doc commit.ID, first, end uint64, yield func(block.Block) error) error {
	return s.walk(ctx, doc, first, end, func(_ uint64, b block.Block) error {
		if b.Size() == 0 {
			return nil
		}
		return yield(b)
	})
}

// walk yields the entries first to end-1 of a document's log, the zero Block for those that are empty.
func (s *Store) walk(ctx context.Context, doc commit.ID, first, end uint64, yield func(uint64, block.Block) error) error {
	for n := first; n < end; {
		until := min(end, (n>>pageBits+1)<<pageBits)
		page := s.readPage
		if until-n <= singleReadsMax {
			page = s.readEntries
		}
		blocks, err := page(ctx, doc, n, until)
		if err != nil {
			return err
		}
		for ; n < until; n++ {
			b, ok := blocks[n&(1<<pageBits-1)]
			if !ok {
				return fmt.Errorf("read commit %d of %s: it is missing: %w", n, doc, ErrDamaged)
			}
			if err := yield(n, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// readEntries reads entries first to end-1 of one page one by one, keyed by their place in it.
func (s *Store) readEntries(ctx context.Context, doc commit.ID, first, end uint64) (map[uint64]block.Block, error) {
	blocks := make(map[uint64]block.Block)
	for n := first; n < end; n++ {
		data, err := s.ds.Get(ctx, entryKey(doc, n))
		if errors.Is(err, ds.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read commit %d of %s: %w", n, doc, err)
		}
		if blocks[n&(1<<pageBits-1)], err = decodeEntry(data); err != nil {
			return nil, fmt.Errorf("read commit %d of %s: %w", n, doc, err)
		}
	}
	return blocks, nil
}

// decodeEntry returns the commit in an entry, or the zero Block if the entry is empty.
func decodeEntry(data []byte) (block.Block, error) {
	if len(data) == 0 {
		return block.Block{}, nil
	}
	return commit.Block(bytes.Clone(data)) // a datastore may hand out its own memory
}

// readPage is readEntries by a query for the whole page.
func (s *Store) readPage(ctx context.Context, doc commit.ID, first, _ uint64) (map[uint64]block.Block, error) {
	blocks := make(map[uint64]block.Block)
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: pageKey(doc, first>>pageBits)}) {
		if err != nil {
			return nil, fmt.Errorf("read log of %s: %w", doc, err)
		}
		n, err := strconv.ParseUint(ds.RawKey(e.Key).BaseNamespace(), 16, pageBits)
		if err != nil {
			return nil, fmt.Errorf("read log of %s: entry %s: %w", doc, e.Key, ErrDamaged)
		}
		if blocks[n], err = decodeEntry(e.Value); err != nil {
			return nil, fmt.Errorf("read log of %s: entry %s: %w", doc, e.Key, err)
		}
	}
	return blocks, nil
}

// Find returns the document of a commit and its number in the log, which may lie beyond the tip.
func (s *Store) Find(ctx context.Context, id commit.ID) (doc commit.ID, n uint64, err error) {
	at, err := s.ds.Get(ctx, key(commitsPrefix, id.String()))
	if errors.Is(err, ds.ErrNotFound) {
		return doc, 0, &block.NotFoundError{Cid: id.Cid()}
	}
	if err != nil {
		return doc, 0, fmt.Errorf("find commit %s: %w", id, err)
	}
	if len(at) != len(doc)+8 {
		return doc, 0, fmt.Errorf("find commit %s: %w", id, ErrDamaged)
	}
	copy(doc[:], at)
	return doc, binary.BigEndian.Uint64(at[len(doc):]), nil
}

// Block returns a commit of any document, or a *block.NotFoundError.
func (s *Store) Block(ctx context.Context, id commit.ID) (block.Block, error) {
	doc, n, err := s.Find(ctx, id)
	if err != nil {
		return block.Block{}, err
	}
	data, err := s.ds.Get(ctx, entryKey(doc, n))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return block.Block{}, fmt.Errorf("read commit %s: %w", id, err)
	}
	b, err := decodeEntry(data)
	if got, ok := commit.IDOf(b.Cid()); err != nil || !ok || got != id {
		// A crash had left the commit beyond the tip, and another one was written there.
		return block.Block{}, &block.NotFoundError{Cid: id.Cid()}
	}
	return b, nil
}
