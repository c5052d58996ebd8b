package sequence_test

import (
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Clearing a text counts an operation for every element that it has ever had, so 5,000 rewrites of 400 characters exceed 2³².
func TestOperationsBeyond32Bits(t *testing.T) {
	const rewrites, size = 5000, 400
	var d doc
	var parents []int
	for i := range rewrites {
		parents = []int{d.commit(name{"a", i}, parents, patch{deleted: d.seq.Elements(), inserted: string(make([]byte, size))})}
	}
	d.merge()
	numbers := make([]int32, rewrites)
	for i := range numbers {
		numbers[i] = int32(i)
	}
	r := pack.NewReader(d.seq.Append(nil, &d.graph, numbers))
	d.seq = sequence.Sequence{}
	if d.seq.Read(r, &d.graph); r.Err() != nil {
		t.Fatal(r.Err())
	}
	d.commit(name{"b", 0}, parents, patch{deleted: size, inserted: "b"})
	d.commit(name{"c", 0}, parents, patch{pos: size, inserted: "c"})
	if d.merge(); string(d.text) != "bc" {
		t.Errorf("the text is %q", string(d.text))
	}
}

// A commit that clears a long text again and again exceeds 2³² operations by itself.
func TestCommitBeyond32Bits(t *testing.T) {
	const size = 1 << 20
	for _, clearings := range []int{1 << 11, 1 << 12, 5000} {
		var d doc
		first := d.commit(name{"a", 0}, nil, patch{inserted: string(make([]byte, size))})
		d.merge()
		d.commit(name{"a", 1}, []int{first}, slices.Repeat([]patch{{deleted: size}}, clearings)...)
		d.merge()
		r := pack.NewReader(d.seq.Append(nil, &d.graph, []int32{0, 1}))
		d.seq = sequence.Sequence{}
		if d.seq.Read(r, &d.graph); r.Err() != nil {
			t.Fatalf("%d clearings: %v", clearings, r.Err())
		}
		d.commit(name{"b", 0}, []int{first}, patch{pos: size, inserted: "b"})
		if d.merge(); string(d.text) != "b" {
			t.Errorf("%d clearings leave %d characters", clearings, len(d.text))
		}
	}
}
