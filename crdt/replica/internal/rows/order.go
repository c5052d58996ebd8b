package rows

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// chunkLenMax is how many references a chunk holds. A changed row rewrites two chunks, and each has a place in the header.
const chunkLenMax = 256

// ref refers to a row of a page. It is stored as the ID and the index, big-endian.
type ref struct {
	page  commit.ID
	index uint16
}

const refSize = len(commit.ID{}) + 2

func (r ref) append(b []byte) []byte {
	return binary.BigEndian.AppendUint16(append(b, r.page[:]...), r.index)
}

// place returns the bytes by which a row is sorted. No two rows have the same, and all devices agree on them.
func (r ref) place(row Row) []byte { return r.append(append(slices.Clip(row.Key), 0)) }

// order is the sorted list of a view's rows. A read loads only the chunks that it needs, and a change all of them.
type order struct {
	table   *table
	chunks  []*chunk
	last    int                // the highest number of a chunk
	pages   map[commit.ID]bool // that have rows; nil until all chunks are loaded
	unsaved map[*chunk]bool    // an empty one is deleted
}

type chunk struct {
	number, len int
	refs        []ref // nil until it is loaded
}

func orderOf(t *table, outline [][2]int) order {
	o := order{table: t, unsaved: make(map[*chunk]bool)}
	for _, c := range outline {
		o.chunks = append(o.chunks, &chunk{number: c[0], len: c[1]})
		o.last = max(o.last, c[0])
	}
	return o
}

func (o *order) outline() (list [][2]int) {
	for _, c := range o.chunks {
		list = append(list, [2]int{c.number, c.len})
	}
	return list
}

func (o *order) len() (n int) {
	for _, c := range o.chunks {
		n += c.len
	}
	return n
}

func (o *order) load(ctx context.Context, c *chunk) error {
	if c.refs != nil {
		return nil
	}
	b, err := o.table.store.Derived(ctx, o.table.feed.Index().ID(), o.table.chunkName(c.number))
	if err != nil {
		return err
	}
	if len(b) != c.len*refSize {
		return fmt.Errorf("part %d of its order is missing; delete the view, and open it again: %w", c.number, store.ErrDamaged)
	}
	c.refs = make([]ref, 0, c.len)
	for part := range slices.Chunk(b, refSize) {
		c.refs = append(c.refs, ref{commit.ID(part), binary.BigEndian.Uint16(part[len(commit.ID{}):])})
	}
	return nil
}

// locate returns the chunk of the i-th row, and its index there. The end of the list is that of the last chunk.
func (o *order) locate(i int) (k, within int) {
	for k < len(o.chunks)-1 && i >= o.chunks[k].len {
		i -= o.chunks[k].len
		k++
	}
	return k, i
}

func (o *order) at(ctx context.Context, i int) (ref, error) {
	k, i := o.locate(i)
	if err := o.load(ctx, o.chunks[k]); err != nil {
		return ref{}, err
	}
	return o.chunks[k].refs[i], nil
}

// has reports whether a page has rows in the list.
func (o *order) has(ctx context.Context, page commit.ID) (bool, error) {
	if o.pages != nil {
		return o.pages[page], nil
	}
	pages := make(map[commit.ID]bool)
	for _, c := range o.chunks {
		if err := o.load(ctx, c); err != nil {
			return false, err
		}
		for _, r := range c.refs {
			pages[r.page] = true
		}
	}
	o.pages = pages
	return pages[page], nil
}

func (o *order) set(c *chunk, refs []ref) {
	c.refs, c.len = refs, len(refs)
	o.unsaved[c] = true
}

func (o *order) addChunk(k int, refs []ref) {
	o.last++
	o.chunks = slices.Insert(o.chunks, k, &chunk{number: o.last})
	o.set(o.chunks[k], refs)
}

// insert makes a row the i-th.
func (o *order) insert(ctx context.Context, i int, r ref) error {
	if _, err := o.has(ctx, r.page); err != nil {
		return err
	}
	o.pages[r.page] = true
	if len(o.chunks) == 0 {
		o.addChunk(0, []ref{r})
		return nil
	}

	k, i := o.locate(i)
	c := o.chunks[k]
	o.set(c, slices.Insert(c.refs, i, r))
	if c.len > chunkLenMax {
		o.addChunk(k+1, slices.Clone(c.refs[c.len/2:]))
		o.set(c, c.refs[:c.len/2])
	}
	return nil
}

// remove removes the rows of a page. It searches the whole list, since their keys may have been erased.
func (o *order) remove(ctx context.Context, page commit.ID) error {
	if has, err := o.has(ctx, page); !has {
		return err
	}
	delete(o.pages, page)

	var kept []*chunk
	for _, c := range o.chunks {
		if refs := slices.DeleteFunc(c.refs, func(r ref) bool { return r.page == page }); len(refs) < c.len {
			o.set(c, refs)
		}
		if n := len(kept); n > 0 && c.len > 0 && kept[n-1].len+c.len <= chunkLenMax/2 {
			o.set(kept[n-1], append(kept[n-1].refs, c.refs...))
			o.set(c, nil)
		}
		if c.len > 0 {
			kept = append(kept, c)
		}
	}
	o.chunks = kept
	return nil
}

func (o *order) clear() {
	for _, c := range o.chunks {
		o.set(c, nil)
	}
	o.chunks, o.pages = nil, nil
}

// takeWrites returns the chunks that have changed since its last call.
func (o *order) takeWrites() (list []store.Derived) {
	for c := range o.unsaved {
		record := store.Derived{Doc: o.table.feed.Index().ID(), Name: o.table.chunkName(c.number)}
		for _, r := range c.refs {
			record.Value = r.append(record.Value)
		}
		list = append(list, record)
	}
	clear(o.unsaved)
	return list
}
