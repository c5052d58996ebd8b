package commit

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Writer encodes the operations of one commit. The zero value is empty.
type Writer struct {
	objects []Object
	index   map[Object]int
	cursors []int
	table   []byte // objects, as bytes
	body    []byte // operations, as bytes
}

// Object returns o's index, adding o if it is new.
func (w *Writer) Object(o Object) int {
	if i, ok := w.index[o]; ok {
		return i
	}
	if w.index == nil {
		w.index = make(map[Object]int)
	}
	i := len(w.objects)
	w.index[o] = i
	w.objects, w.cursors = append(w.objects, o), append(w.cursors, 0)
	w.table = binary.AppendUvarint(w.table, uint64(o.Parent+1))
	w.table = append(w.table, byte(o.Kind))
	w.table = pack.AppendSized(w.table, o.Key)
	return i
}

// Objects returns the objects by index. The slice must not be changed.
func (w *Writer) Objects() []Object { return w.objects }

// Add appends an operation, whose object must have an index.
func (w *Writer) Add(op Op) {
	b := binary.AppendUvarint(w.body, uint64(int(op.Code)+codesMax*(op.Object+1)))
	switch op.Code {
	case OpInsert, OpDelete, OpReplace:
		// A position is relative to where the object's previous operation has ended, so it is 0 in continued typing.
		b = binary.AppendVarint(b, int64(op.Pos-w.cursors[op.Object]))
		w.cursors[op.Object] = op.Pos

		// An insertion into a text has no count: readers take it from the UTF-8.
		list := w.objects[op.Object].Kind == List
		if op.Code == OpDelete || list {
			b = binary.AppendUvarint(b, uint64(op.Count))
		}
		if op.Code.MakesElements() {
			b = pack.AppendSized(b, op.Data)
			if !list {
				op.Count = utf8.RuneCount(op.Data)
			}
			w.cursors[op.Object] += op.Count
		}
	case OpAdd:
		if w.objects[op.Object].Kind == Set {
			b = pack.AppendSized(b, op.Data)
		} else {
			b = binary.AppendVarint(b, op.Delta)
		}
	case OpSet, OpRemove:
		b = pack.AppendSized(b, op.Data)
	case OpUndo, OpFrom, OpHorizon:
		b = append(b, op.Data...)
	case OpRole, OpRepeat, OpCut:
		b = append(binary.AppendUvarint(b, uint64(op.Count)), op.Data...)
	}
	w.body = b
}

// Size returns an upper bound of the encoded size in bytes.
func (w *Writer) Size() int { return len(w.table) + len(w.body) + binary.MaxVarintLen16 }

// Empty reports whether there are no operations.
func (w *Writer) Empty() bool { return len(w.body) == 0 }

// Bytes returns the encoded operations for Commit.Ops.
func (w *Writer) Bytes() []byte {
	b := make([]byte, 0, w.Size())
	b = binary.AppendUvarint(b, uint64(len(w.objects)))
	return append(append(b, w.table...), w.body...)
}
