package docvalue

import (
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// Each member who converts an integer to a counter adds the integer to it, so concurrent conversions add it several
// times. A start record beside the struct's field lets readers of all releases count it once, even before the
// conversions are corrected: they show the counter's sum - added + once.
const (
	startPrefix = docitem.StartPrefix // and the field's key
	startAdded  = "added"             // a counter: the sum that the conversions have added
	startOnce   = "once"              // a register: the sum after one of them
)

// WithCount returns a counter with the sum v, in place of n.
func (n *Node) WithCount(v int64) *Node {
	switch {
	case n.Type() != Counter:
		return &Node{kind: commit.Counter, value: v}
	case n.value == v:
		return n
	}
	return &Node{kind: n.kind, value: v}
}

// isStart reports whether a key of an object holds the record of a conversion.
func (n *Node) isStart(key string) bool {
	return strings.HasPrefix(key, startPrefix) && n.first(key).first(startAdded).Type() == Counter
}

// start returns the record of a key's conversions.
func (n *Node) start(key string) (added, once int64) {
	record := n.stored(startPrefix + key)
	added, _ = record.first(startAdded).Scalar().(int64)
	once, _ = record.first(startOnce).Scalar().(int64)
	return added, once
}

// counted returns the value v of a key, in which concurrent conversions count once.
func (n *Node) counted(key string, v *Node) *Node {
	if v == nil || v.kind != commit.Counter {
		return v
	}
	added, once := n.start(key)
	return v.WithCount(v.value.(int64) - added + once)
}

// withStart updates the start record of the counter under a key, so that added equals once and readers show the stored
// sum unchanged. integer is the amount that a conversion in this edit adds, or 0.
func (n *Node) withStart(key string, integer int64) *Node {
	added, once := n.start(key)
	if integer != 0 {
		once = added + integer
	}
	if added == once {
		return n
	}

	record := n.stored(startPrefix + key)
	record = record.With(startAdded, record.Get(startAdded).WithCount(once))
	return n.With(startPrefix+key, record.With(startOnce, NewScalar(once)))
}

// WithField is With for a struct's field. Unlike a map, a struct can have keys that earlier releases ignore.
func (n *Node) WithField(key string, v *Node) *Node {
	if old := n.Get(key); n.Type() == Object && old.Type() == Scalar && v.Type() == Counter {
		integer, _ := old.asCounter().Scalar().(int64)
		n = n.withStart(key, integer)
	}
	return n.With(key, v)
}
