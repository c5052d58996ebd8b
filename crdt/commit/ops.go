package commit

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Limits on operations.
const (
	// ObjectsMax is the maximum number of objects in a commit.
	ObjectsMax = 4096
	// DepthMax is the maximum nesting depth.
	DepthMax = 32
	// KeyMax is the maximum key length in bytes.
	KeyMax = 1024
	// HorizonSize is the size of an OpHorizon's Data.
	HorizonSize = len(ID{}) + len(Digest{}) + len(Signature{})
)

// Kind is an object's type.
type Kind byte

// The kinds. A document is a Map.
const (
	Map         Kind = 1 + iota
	Text             // a sequence of Unicode code points
	List             // a sequence of values
	Counter          // a sum of increments and decrements
	GrowCounter      // a sum of increments
	Register         // one value; all replicas pick the same of concurrent ones
	MultiRegister
	Set
	kinds
)

// Object is the target of operations: the child with this kind and key in a map. Parent is the
// map's index among the commit's objects, or -1 for the document.
type Object struct {
	Parent int
	Kind   Kind
	Key    string
}

// Code is an operation's type. A new code needs a new format of commits: in a private document, earlier releases take an
// edit that has it for an empty one.
type Code byte

// The codes, with the fields of Op that each uses.
const (
	OpMake    Code = iota // creates the object, even if empty
	OpClear               // recursively removes the content that the author has seen
	OpInsert              // Pos, Data: UTF-8 for a Text, Count concatenated values for a List
	OpDelete              // Pos, Count
	OpAdd                 // Delta for a counter; Data, a value, for a Set
	OpSet                 // Data: a register's value
	OpRemove              // Data: a Set's value
	OpRole                // no object; Data: an author; Count: the role
	OpUndo                // no object; Data: the ID of the commit that this one undoes
	OpFrom                // no object; Data: a fork's source, then its heads; after the first commit, the parent whose transaction goes on
	OpHorizon             // no object; Data: a commit's ID, the document's digest at it, and their signature (SignBase)
	OpRevert              // no operands; takes away the effect on a Text or List of the commits that OpUndo names: see Commit.Extended
	OpReplace             // Pos, Data: Count concatenated values, which take the places of a List's: see Commit.Extended
	OpRepeat              // no object; Data: the last edit that a public document's writer repeats; Count: the lowest generation of those
	OpCut                 // no object; Data: an author; Count: the generation from which its void edits are not repeated
	codes                 // at most codesMax
)

// IsExtended reports whether only an extended commit may hold the operation.
func (c Code) IsExtended() bool { return c >= OpRevert }

// MakesElements reports whether the operation's Data holds new elements of a Text or List.
func (c Code) MakesElements() bool { return c == OpInsert || c == OpReplace }

// codesMax is the number of codes that the encoding can hold.
const codesMax = 16

// Op is one operation. It applies to the result of the preceding ones.
type Op struct {
	Code   Code
	Object int // index among the objects; -1 for the document
	Pos    int
	Count  int // for an insertion in a Text, the code points
	Delta  int64
	Data   []byte
}

// Ops are a commit's operations. Numbers are minimal unsigned varints unless noted:
//
//	objects   count; for each: parent+1, kind, key length, key
//	ops       to the end; for each: code + 16 × (object+1), then
//	          insert: position, length, data; in a list: position, count, length, data
//	          replace: position, count, length, data
//	          delete: position, count
//	          add: delta; in a set: length, data
//	          set, remove: length, data
//	          role: role, 32 bytes
//	          repeat, cut: generation, 32 bytes
//	          undo, from: 32 bytes
//	          horizon: 128 bytes
//	          make, clear, revert: nothing
//
// An object's parent is the document or an earlier object. Deltas and positions are
// zigzag-encoded. A position is relative to the end of the previous operation on the same
// object, so continuous typing repeats the same byte.
type Ops struct {
	Objects  []Object
	Document []Op // the operations without an object
	body     []byte
	blobs    bool // a value is a Blob
	extended bool // one needs an extended commit
}

// All yields the operations. Their Data must not be changed.
func (o *Ops) All() iter.Seq[Op] {
	return func(yield func(Op) bool) {
		r := o.reader()
		for r.Len() > 0 {
			if !yield(r.op()) {
				return
			}
		}
	}
}

// Edits reports whether any operation changes an object or undoes a commit.
func (o *Ops) Edits() bool {
	for op := range o.All() {
		if op.Code == OpUndo || op.Object >= 0 {
			return true
		}
	}
	return false
}

// CheckFormat returns an error if the operations need another format than their commit has.
func (o *Ops) CheckFormat(c *Commit) error {
	if o.extended && !c.Extended {
		return fmt.Errorf("parse operations: a revert, replacement, repeat or cut in a commit of an earlier format: %w", ErrMalformed)
	}
	return nil
}

// ParseOps parses a commit's operations. It checks that each suits its object's kind, but not
// that its position exists in the document.
func ParseOps(data []byte) (*Ops, error) {
	o, err := parseOps(data)
	if err == nil && o.blobs {
		return nil, fmt.Errorf("parse operations: an attachment outside a private document: %w", ErrMalformed)
	}
	return o, err
}

// scanMax is the number of objects up to which a search finds duplicates faster than a map.
const scanMax = 8

func parseOps(data []byte) (*Ops, error) {
	o := new(Ops)
	r := pack.NewReader(data)
	n := min(r.UpTo(ObjectsMax), len(data)) // that many cannot fit, so a longer list fails all the same
	depth := make([]int, 0, 8)
	var seen map[Object]bool
	if n > 0 {
		o.Objects = make([]Object, 0, n)
	}
	if n > scanMax {
		seen = make(map[Object]bool, n)
	}

	// First comes the table of objects. Each names an earlier map as its parent, or the root.
	for i := 0; i < n && r.Err() == nil; i++ {
		obj := Object{Parent: r.UpTo(i) - 1, Kind: Kind(r.UpTo(int(kinds) - 1))}
		obj.Key = string(r.Bytes(r.UpTo(KeyMax)))
		d := 1
		if obj.Parent >= 0 {
			d = depth[obj.Parent] + 1
			if o.Objects[obj.Parent].Kind != Map {
				r.Fail("a child of kind %s", o.Objects[obj.Parent].Kind)
			}
		}

		// A short table is searched for duplicates, which saves allocating a map.
		var twice bool
		if seen == nil {
			twice = slices.Contains(o.Objects, obj)
		} else {
			seen[obj] = true
			twice = len(seen) <= i
		}
		if obj.Kind == 0 || d > DepthMax || !utf8.ValidString(obj.Key) || twice {
			r.Fail("object %d of kind %s at depth %d", i, obj.Kind, d)
		}
		o.Objects, depth = append(o.Objects, obj), append(depth, d)
	}

	// The operations stay encoded. They are read once here, so that later readers meet no error.
	o.body = r.Bytes(r.Len())
	check := o.reader()
	for check.Len() > 0 {
		if op := check.op(); check.Err() == nil && op.Object < 0 {
			o.Document = append(o.Document, op)
		}
	}
	o.blobs, o.extended = check.blobs, check.extended

	if err := cmp.Or(r.Err(), check.Err()); err != nil {
		return nil, fmt.Errorf("parse operations: %w: %w", ErrMalformed, err)
	}
	return o, nil
}

func (o *Ops) reader() *reader {
	return &reader{Reader: pack.NewReader(o.body), objects: o.Objects, cursors: make([]int64, len(o.Objects))}
}

// reader decodes operations.
type reader struct {
	*pack.Reader
	objects  []Object
	cursors  []int64 // where the last operation in each object has ended
	blobs    bool    // a value was a Blob
	extended bool    // an operation needs an extended commit
}

// numberMax is the largest position or count. It decides whether a commit is valid, so it holds on every word size.
const numberMax = 1 << 40

// narrow returns the nearest int. No sequence reaches 2³¹-1 elements, so all numbers from there on have the same effect.
func narrow(n int64) int { return int(min(n, math.MaxInt)) }

// pos reads a position.
func (r *reader) pos(cursor int64) int64 {
	d := r.Signed()
	if d > numberMax || d < -numberMax || cursor+d < 0 || cursor+d > numberMax {
		r.Fail("position %d", d)
		return 0
	}
	return cursor + d
}

func (r *reader) op() Op {
	// One number holds both the code and the object, where 0 stands for the document itself.
	head := r.UpTo(len(r.objects)*codesMax + codesMax - 1)
	op := Op{Code: Code(head % codesMax), Object: head/codesMax - 1}
	kind := Map
	if op.Object >= 0 {
		kind = r.objects[op.Object].Kind
	}
	if !op.Code.fits(kind, op.Object) {
		r.Fail("operation %d on kind %s", op.Code, kind)
		return op
	}

	r.extended = r.extended || op.Code.IsExtended()
	switch op.Code {
	case OpInsert, OpDelete, OpReplace:
		r.splice(&op, kind)
	case OpAdd:
		if kind == Set {
			op.Data = r.value()
			break
		}
		op.Delta = r.Signed()
		if kind == GrowCounter && op.Delta < 0 {
			r.Fail("%d added to a grow-only counter", op.Delta)
		}
	case OpSet, OpRemove:
		op.Data = r.value()
	case OpRole:
		op.Count = r.UpTo(int(Manage))
		op.Data = r.Bytes(len(Author{}))
	case OpUndo, OpFrom:
		op.Data = r.Bytes(len(ID{}))
	case OpHorizon:
		op.Data = r.Bytes(HorizonSize)
	case OpRepeat, OpCut:
		op.Count = r.UpTo(math.MaxInt32)
		op.Data = r.Bytes(len(ID{}))
	}
	return op
}

// splice reads an insertion, a deletion or a replacement.
func (r *reader) splice(op *Op, kind Kind) {
	cursor := &r.cursors[op.Object]
	*cursor = r.pos(*cursor)
	op.Pos = narrow(*cursor)
	if op.Code == OpDelete {
		op.Count = narrow(r.UpTo64(numberMax))
	} else if kind == List {
		op.Count = r.UpTo(SizeMax)
		op.Data = r.Sized()
		n, rest := 0, op.Data
		for ; len(rest) > 0 && r.Err() == nil; n++ {
			_, rest = r.cutValue(rest)
		}
		if n != op.Count {
			r.Fail("%d values, not %d", n, op.Count)
		}
	} else {
		op.Data = r.Sized()
		if utf8.Valid(op.Data) {
			op.Count = utf8.RuneCount(op.Data)
		}
	}
	if op.Count == 0 {
		r.Fail("empty operation, or invalid UTF-8")
	}
	if op.Code != OpDelete {
		*cursor += int64(op.Count)
	}
}

// value reads one value with its length.
func (r *reader) value() []byte {
	data := r.Sized()
	if _, rest := r.cutValue(data); len(rest) > 0 {
		r.Fail("%d bytes after a value", len(rest))
	}
	return data
}

func (r *reader) cutValue(data []byte) (value, rest []byte) {
	n := valueSize(data)
	if n == 0 {
		n, r.blobs = blobSize(data), true
	}
	if n == 0 {
		r.Fail("no value")
		return nil, nil
	}
	return data[:n], data[n:]
}

// fits reports whether the operation applies to objects of this kind. An object of -1 is the document.
func (c Code) fits(kind Kind, object int) bool {
	switch c {
	case OpRole, OpUndo, OpFrom, OpHorizon, OpRepeat, OpCut:
		return object < 0
	case OpMake, OpClear:
		return object >= 0
	case OpInsert, OpDelete, OpRevert:
		return kind == Text || kind == List
	case OpReplace:
		return kind == List
	case OpAdd:
		return kind == Counter || kind == GrowCounter || kind == Set
	case OpSet:
		return kind == Register || kind == MultiRegister
	case OpRemove:
		return kind == Set
	}
	return false
}

// Role is an author's permission in a document.
type Role byte

// The roles. Each includes those before it. Their numbers are signed, stored, and compared as ranks, so none may change.
const (
	None Role = iota
	Read
	Write
	Manage
	Owner    // of a private document: removes managers
	Recovery // the offline key of a private document: replaces owners
)

// String returns the role as the command line spells it, such as "write". An unknown one is its number.
func (r Role) String() string {
	return word(byte(r), []string{None: "none", Read: "read", Write: "write", Manage: "manage", Owner: "owner", Recovery: "recovery"})
}

// String returns the kind's name, such as "text". An unknown one is its number.
func (k Kind) String() string {
	return word(byte(k), []string{Map: "map", Text: "text", List: "list", Counter: "counter", GrowCounter: "grow-only counter",
		Register: "register", MultiRegister: "multi-value register", Set: "set"})
}

func word(n byte, words []string) string {
	if int(n) < len(words) && words[n] != "" {
		return words[n]
	}
	return strconv.Itoa(int(n))
}
