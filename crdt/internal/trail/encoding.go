package trail

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Numbers are unsigned varints. Nodes and positions are zigzag varints of the distance from the previous one.
//
//	nodes      how many; of each: key, how many parents, of each the number of nodes in between
//	sequences  how many; of each, by path: length, path, how many runs, those
//	run        elements; deletions × 4 + flags; the insertion; the deletions; with flagCopies a position per element
//	edit       its node; with flagVoid also those that void and restore it
const (
	flagCopies = 1
	flagVoid   = 2
	flagBits   = 2
)

// elementsMax limits the elements of one sequence, so that their sum fits an int, also after a Join.
const elementsMax = math.MaxInt32 / 2

type encoder struct {
	b        []byte
	previous int
}

// Encode returns the trail's bytes.
func (t *Trail) Encode() []byte {
	var e encoder
	e.uint(len(t.Nodes))
	for i, n := range t.Nodes {
		e.b = append(e.b, n.Key[:]...)
		e.uint(len(n.Parents))
		for _, p := range n.Parents {
			e.uint(i - 1 - p)
		}
	}
	e.uint(len(t.Sequences))
	for _, path := range slices.Sorted(maps.Keys(t.Sequences)) {
		e.b = pack.AppendSized(e.b, path)
		e.uint(len(t.Sequences[path]))
		for _, r := range t.Sequences[path] {
			e.run(r)
		}
	}
	return e.b
}

func (e *encoder) uint(n int) { e.b = pack.AppendUint(e.b, n) }

func (e *encoder) relative(numbers ...int) {
	for _, n := range numbers {
		e.b = binary.AppendVarint(e.b, int64(n-e.previous))
		e.previous = n
	}
}

func (e *encoder) run(r Run) {
	edits := append([]Edit{r.Insert}, r.Deletes...)
	head := len(r.Deletes) << flagBits
	if r.Copies != nil {
		head |= flagCopies
	}
	if slices.ContainsFunc(edits, func(edit Edit) bool { return edit.Voided != None }) {
		head |= flagVoid
	}
	e.uint(r.N)
	e.uint(head)
	for _, edit := range edits {
		e.relative(edit.By)
		if head&flagVoid != 0 {
			e.relative(edit.Voided, edit.Restored)
		}
	}
	e.relative(r.Copies...)
}

type decoder struct {
	*pack.Reader
	previous int
	nodes    int
}

// Decode reads the output of Encode. Any trail that it returns is safe to use, though its author may have lied.
func Decode(data []byte) (*Trail, error) {
	d := &decoder{Reader: pack.NewReader(data)}
	d.nodes = d.Count(len(Key{}) + 1)
	if d.nodes == 0 {
		d.Fail("no horizon")
	}
	t := &Trail{Nodes: make([]Node, d.nodes), Sequences: make(map[string][]Run)}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		copy(n.Key[:], d.Bytes(len(n.Key)))
		for range d.Count(1) {
			n.Parents = append(n.Parents, i-1-d.UpTo(i-1))
		}
	}
	for range d.Count(2) {
		path := string(d.Sized())
		runs := make([]Run, d.Count(3))
		room := elementsMax
		for i := range runs {
			runs[i] = d.run(room)
			room -= runs[i].N
		}
		t.Sequences[path] = runs
	}
	d.End()
	if err := d.Err(); err != nil {
		return nil, fmt.Errorf("read trail: %w", err)
	}
	return t, nil
}

// relative reads a number from least to end-1.
func (d *decoder) relative(least, end int) int {
	distance := d.Signed()
	if distance < int64(least-d.previous) || distance >= int64(end-d.previous) {
		d.Fail("a number is out of range")
		return 0
	}
	d.previous += int(distance)
	return d.previous
}

func (d *decoder) run(room int) Run {
	r := Run{N: d.UpTo(room)}
	head := d.UpTo(math.MaxInt32)
	edit := func() Edit {
		e := Edit{d.relative(0, d.nodes), None, None}
		if head&flagVoid != 0 {
			e.Voided = d.relative(None, d.nodes)
			e.Restored = d.relative(None, d.nodes)
		}
		return e
	}
	r.Insert = edit()
	for len(r.Deletes) < head>>flagBits && d.Err() == nil {
		r.Deletes = append(r.Deletes, edit())
	}
	for head&flagCopies != 0 && len(r.Copies) < r.N && d.Err() == nil {
		r.Copies = append(r.Copies, d.relative(None, elementsMax))
	}
	return r
}
