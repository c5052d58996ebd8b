package delta

import (
	"cmp"
	"io"
	"iter"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

const (
	// entriesMax is about how many pieces an index holds, at 24 bytes each. Of larger files it holds a sample, and the
	// other pieces are found beside those.
	entriesMax = 1 << 20
	// SmallSize is the size in bytes up to which a leaf is described finely at once, since it may have no intact medium
	// piece. Its pieces are sought in the smallest files, of up to fineSizeMax bytes in all.
	SmallSize   = 32 << 10
	fineSizeMax = 32 << 20
	// readSize is how many bytes of a file are cut at a time. The pieces at their edges are lost to the index.
	readSize = 8 << 20
)

// File is older bytes.
type File struct {
	Data io.ReaderAt
	Size int64
	// Trusts reports whether a peer may have the bytes, and so may test guesses at them. If it is nil, none may.
	Trusts func(peer.ID) bool
}

// Older is the files in which pieces are looked up. It is safe for concurrent use.
type Older struct {
	files   []File
	done    <-chan struct{}
	indexes map[frame.Level]func() []entry
}

// place is an offset in a file.
type place struct {
	file   int
	offset int64
}

func (p place) plus(n int) place { return place{p.file, p.offset + int64(n)} }

// entry is a piece of a file.
type entry struct {
	key uint64
	place
}

func keyOf(p frame.Piece) uint64 { return p.Sum<<24 | uint64(p.Size) }

// NewOlder returns the files, each index of which is built when it is first needed. None is read once done is closed.
func NewOlder(files []File, done <-chan struct{}) *Older {
	o := &Older{files: files, done: done, indexes: make(map[frame.Level]func() []entry)}
	for level := frame.Coarse; level <= frame.Fine; level++ {
		o.indexes[level] = sync.OnceValue(func() []entry { return o.index(level) })
	}
	return o
}

// Trusts reports whether any file trusts a peer.
func (o *Older) Trusts(id peer.ID) bool {
	return slices.ContainsFunc(o.files, func(f File) bool { return f.trusts(id) })
}

func (f File) trusts(id peer.ID) bool { return f.Trusts != nil && f.Trusts(id) }

// indexedAt lists the files that a level's index has, smallest first, and their bytes.
func (o *Older) indexedAt(level frame.Level) (files []int, size int64) {
	for k, f := range o.files {
		if level == frame.Coarse || f.Trusts != nil {
			files = append(files, k)
		}
	}
	slices.SortStableFunc(files, func(a, b int) int { return cmp.Compare(o.files[a].Size, o.files[b].Size) })

	for n, k := range files {
		if level == frame.Fine && size+o.files[k].Size > fineSizeMax {
			return files[:n], size
		}
		size += o.files[k].Size
	}
	return files, size
}

// index reads the files of a level, and returns their pieces by key.
func (o *Older) index(level frame.Level) (list []entry) {
	files, size := o.indexedAt(level)

	// The sample goes by the sum, so that it has the same pieces wherever they are.
	every := uint64(1 + size/int64(reach(level))/entriesMax)
	buffer := make([]byte, min(size, readSize))
	for _, k := range files {
		for at := (place{file: k}); at.offset < o.files[k].Size; at.offset += readSize {
			for e := range entriesOf(o.read(buffer, at), at, level) {
				if (e.key>>24)%every == 0 {
					list = append(list, e)
				}
			}
		}
	}

	slices.SortFunc(list, func(a, b entry) int { return cmp.Or(cmp.Compare(a.key, b.key), a.file-b.file) })
	return slices.CompactFunc(list, func(a, b entry) bool { return a.key == b.key && a.file == b.file })
}

// entriesOf yields the pieces of the data at a place. A coarse piece is never short, not even at an edge.
func entriesOf(data []byte, at place, level frame.Level) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for p := range pieces(data, frame.Span{End: len(data)}, level) {
			if level == frame.Coarse && p.Size() < reach(level) {
				continue
			}
			if !yield(entry{keyOf(pieceOf(data[p.Start:p.End], level)), at.plus(p.Start)}) {
				return
			}
		}
	}
}

// read fills the buffer from a place, as far as that can be read.
func (o *Older) read(buffer []byte, at place) []byte {
	f := o.files[at.file]
	if at.offset < 0 || at.offset >= f.Size || notify.Closed(o.done) {
		return nil
	}
	n, _ := f.Data.ReadAt(buffer[:min(int64(len(buffer)), f.Size-at.offset)], at.offset) // unread bytes match nothing
	return buffer[:n]
}

// lookUp yields the places of a piece in an index.
func lookUp(index []entry, p frame.Piece) iter.Seq[place] {
	return func(yield func(place) bool) {
		key := keyOf(p)
		k, _ := slices.BinarySearchFunc(index, key, func(e entry, key uint64) int { return cmp.Compare(e.key, key) })
		for ; k < len(index) && index[k].key == key; k++ {
			if !yield(index[k].place) {
				return
			}
		}
	}
}
