package inplace

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// placedMax is how many complete files an add keeps in memory, at about 1 kB each, before it saves them.
const placedMax = 16 << 10

// An Adder turns the leaves of an add into references. A leaf must be labelled before it becomes readable, so it first
// passes through the add's batches, and the Adder remembers its position until it comes back to Place.
type Adder struct {
	store     *Store
	placedMax int

	putting sync.Mutex // held during next.Put, which takes one call at a time
	next    block.Putter

	mu      sync.Mutex // guards the following fields
	pending map[cid.Cid][]position
	open    map[*File]int // counts the leaves that await Place, and one more while the file is read
	placed  []*File       // complete, and not saved yet
}

type position struct {
	file   *File
	offset int64
}

// NewAdder starts an add whose blocks go to next, and from there to Place.
func (s *Store) NewAdder(next block.Putter) *Adder {
	return &Adder{store: s, placedMax: placedMax, next: next, open: make(map[*File]int), pending: make(map[cid.Cid][]position)}
}

// Put takes blocks that lie in no file, such as directories.
func (a *Adder) Put(ctx context.Context, blocks ...block.Block) error {
	a.putting.Lock()
	defer a.putting.Unlock()
	return a.next.Put(ctx, blocks...)
}

// File calls build with the content of f from its current offset. build must put the leaves in the order of the file.
// The name of f must still lead to it.
func (a *Adder) File(f *os.File, build func(block.Putter, io.Reader) error) error {
	path, err := filepath.Abs(f.Name())
	if err != nil {
		return err
	}
	file, err := a.store.Track(f, path)
	if err != nil {
		return err
	}

	to := &leaves{adder: a, next: position{file: file}}
	if to.next.offset, err = f.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	r, err := infile.NewReader(f)
	if err != nil {
		return err
	}

	// The count keeps the file from being saved while it is still read.
	a.mu.Lock()
	a.open[file]++
	a.mu.Unlock()
	defer a.release(file)

	start := to.next.offset
	if err := build(to, r); err != nil {
		return err
	}
	if to.next.offset != max(start, r.Size()) { // as in /proc, where each read differs
		return fmt.Errorf("use %s in place: the system generates its content", path)
	}
	return nil
}

// leaves is the Putter of one file.
type leaves struct {
	adder *Adder
	next  position
}

func (l *leaves) Put(ctx context.Context, blocks ...block.Block) error {
	a := l.adder
	a.mu.Lock()
	for _, b := range blocks {
		if data, ok := Payload(b); ok {
			a.pending[b.Cid()] = append(a.pending[b.Cid()], l.next)
			a.open[l.next.file]++
			l.next.offset += int64(len(data))
		}
	}
	a.mu.Unlock()
	return a.Put(ctx, blocks...)
}

// Place makes references of the leaves among blocks, and returns the rest, which must be stored as copies.
func (a *Adder) Place(ctx context.Context, blocks []block.Block) (rest []block.Block, _ error) {
	for _, b := range blocks {
		at, ok := a.take(b.Cid())
		if !ok {
			rest = append(rest, b)
			continue
		}
		if err := at.file.Add(b, at.offset); err != nil {
			return nil, err
		}
		a.release(at.file)
	}
	return rest, a.store.Save(ctx, a.takeSurplus()...)
}

// release lowers a file's count in open. At zero the file is complete, and may be saved.
func (a *Adder) release(f *File) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open[f]--
	if a.open[f] <= 0 {
		delete(a.open, f)
		a.placed = append(a.placed, f)
	}
}

// takeSurplus takes the complete files, if there are too many.
func (a *Adder) takeSurplus() (files []*File) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.placed) >= a.placedMax {
		files, a.placed = a.placed, nil
	}
	return files
}

func (a *Adder) take(c cid.Cid) (position, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := a.pending[c]
	if len(list) == 0 {
		return position{}, false
	}
	a.pending[c] = list[1:]
	if len(list) == 1 {
		delete(a.pending, c)
	}
	return list[0], true
}

// Commit makes the references durable. After an error, some may stay until they are collected.
func (a *Adder) Commit(ctx context.Context) error { return a.store.Save(ctx, a.takeFiles()...) }

// Abort drops the unsaved references. Those that a large add has saved stay until they are collected, as copies do.
// No Place may be running.
func (a *Adder) Abort() {
	_ = a.store.Forget(context.Background(), a.takeFiles()...) // unsaved references cannot fail to go
}

func (a *Adder) takeFiles() (files []*File) {
	a.mu.Lock()
	defer a.mu.Unlock()
	files = slices.AppendSeq(a.placed, maps.Keys(a.open))
	a.placed = nil
	clear(a.open)
	return files
}
