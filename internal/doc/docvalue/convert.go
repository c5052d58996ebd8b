package docvalue

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// An edit that the stored kind cannot express is written in two parts. The first converts the value without changing it.
// It is a migration of package crdt: no undo reverts it, it yields to concurrent edits, and equal ones merge into one.
// The second is an ordinary edit of the new kind.

// ReservedPrefix begins the keys that package crdt/app keeps beside the members of a document's root.
const ReservedPrefix = "$p2pnode."

// ScalarItemsMax is how many scalars one edit turns into items. Each takes about 200 bytes.
const ScalarItemsMax = 1 << 14

// convert writes the conversion that the draft's value under a key implies, if any. It returns base and now as they
// are after the conversion, so that the caller writes only the rest of the edit.
func (w writer) convert(key string, base, draft, now *Node) (_, _ *Node, err error) {
	if w.replaces || w.holdsItems() || base.below().Len() == 0 {
		return base, now, nil
	}
	v := base.converted(key, draft.first(key))
	if v == nil || v.Err() != nil || crossesConversion(key, base, draft, now) {
		return base, now, nil
	}

	// A new counter's start record is part of its conversion: see counter.go.
	next := base.put(key, v)
	if draft.isStart(startPrefix + key) {
		next = next.Carry(startPrefix+key, draft)
	}
	if is := now.first(key); is != nil && is.kind == v.kind && now.child(name{key, commit.List}) == nil {
		return next, now, nil // a member has converted it since the base
	}

	// With replaces set, children does not convert the key again.
	w.replaces = true
	w.tx.Migrate("", func() { err = w.children(base, next, now) })
	return next, now.put(key, v), err
}

// converted returns the value under a key in the kind of its edited copy, or nil if that needs no conversion.
func (n *Node) converted(key string, draft *Node) *Node {
	old, array := n.first(key), n.child(name{key, commit.List})
	switch from, to := old.Type(), draft.Type(); {
	case array != nil && draft.HasOrder():
		return n.unpacked(key, draft)
	case from == Scalar && to == Text:
		return old.asText()
	case from == Scalar && to == Counter:
		return old.asCounter()
	case from == Scalar && to == Object:
		for member, v := range draft.All() {
			if holds[string](old) && Equal(v, old) { // a struct embeds it
				return New(Object).With(member, old)
			}
		}
	case from == Counter && to == Scalar && holds[float64](draft):
		return NewScalar(old.value)
	case from == Text && to == Scalar && holds[[]byte](draft):
		return NewScalar([]byte(old.String()))
	}
	return nil
}

func holds[T any](n *Node) bool {
	_, ok := n.value.(T)
	return ok
}

func (n *Node) asText() *Node {
	switch v := n.value.(type) {
	case string:
		return n.WithText(v)
	case []byte:
		if utf8.Valid(v) {
			return n.WithText(string(v))
		}
	}
	return nil
}

func (n *Node) asCounter() *Node {
	switch v := n.value.(type) {
	case int64:
		return n.WithCount(v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < math.MaxInt64 {
			return n.WithCount(int64(v))
		}
	}
	return nil
}

// unpacked converts the array under a key to the list of items from which the draft has started. It returns nil if the
// draft should simply replace the array.
func (n *Node) unpacked(key string, draft *Node) *Node {
	array := n.child(name{key, commit.List})
	switch first := n.first(key); {
	case array.Len() > max(ScalarItemsMax, 2*draft.Len()):
		return nil // the copies of deleted elements might exceed the size of an edit
	case first.HasOrder():
		return n.shown(key, first)
	}

	for id := range draft.ids() {
		if strings.HasPrefix(id, copyPrefix) {
			return New(List).Carry(arrayKey, draft).Concat(array)
		}
	}
	return nil // the draft replaces all elements
}
