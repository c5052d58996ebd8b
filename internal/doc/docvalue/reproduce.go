package docvalue

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"hash"
	"strings"
)

// Reproducible returns an edited copy in which the new items of lists and trees have IDs and positions that derive from
// a name and their content. Members who make the same edit then make the same items. Strings and keys that are equal to
// a replaced ID are references, and are replaced too.
func Reproducible(base, draft *Node, name string) *Node {
	r := renaming{name: name, taken: make(map[string]bool), ids: make(map[string]string)}

	// The items to rename are those with a random ID that the base lacks.
	base.eachList(func(list *Node) {
		for id := range list.ids() {
			r.taken[id] = true
		}
	})
	draft.eachList(func(list *Node) {
		for id := range list.ids() {
			if isRandom := len(id) == idSize && !strings.HasPrefix(id, copyPrefix); isRandom && !r.taken[id] {
				r.ids[id] = ""
			}
		}
	})

	// All IDs are chosen before any is replaced, because a reference may precede its item.
	draft.eachList(r.choose)
	return r.apply(base, draft)
}

// eachList calls f for every list and tree in a value.
func (n *Node) eachList(f func(*Node)) {
	if n.HasOrder() {
		f(n)
	}
	for _, member := range n.All() {
		member.eachList(f)
	}
}

type renaming struct {
	name  string
	taken map[string]bool   // the IDs of the base
	ids   map[string]string // by the random ID; "" until it is chosen
}

// choose finds the IDs of a list's new items. Items with equal content are numbered, so their IDs differ.
func (r renaming) choose(list *Node) {
	repeats := make(map[string]int)
	for id, v := range list.All() {
		if chosen, isNew := r.ids[id]; !isNew || chosen != "" {
			continue
		}

		parent, _, _ := list.Place(id)
		h := sha256.New()
		fmt.Fprintf(h, "%q%q", r.name, r.of(parent))
		r.digest(h, v)
		content := string(h.Sum(nil))

		for r.ids[id] == "" || r.taken[r.ids[id]] {
			sum := sha256.Sum256(fmt.Append([]byte(content), repeats[content]))
			r.ids[id] = strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:idSize])
			repeats[content]++
		}
	}
}

// digest adds an item's own scalars and texts to a hash. Its counters and collections are left out, so that an item
// which holds others is the same one even where these differ.
func (r renaming) digest(h hash.Hash, v *Node) {
	s, _ := v.Scalar().(string)
	if _, isReference := r.ids[s]; isReference {
		return
	}
	switch v.Type() {
	case Scalar, Text:
		fmt.Fprintf(h, "=%q", encodeScalar(v.Plain()))
	case Object:
		for key, member := range v.All() {
			if _, isReference := r.ids[key]; !isReference {
				fmt.Fprintf(h, "%q", key)
				r.digest(h, member)
			}
		}
	}
}

func (r renaming) of(id string) string { return cmp.Or(r.ids[id], id) }

func (r renaming) scalar(v any) any {
	if s, ok := v.(string); ok {
		return r.of(s)
	}
	return v
}

// apply returns a part of the draft with the chosen IDs. base is the part that it has started from, or nil.
func (r renaming) apply(base, draft *Node) *Node {
	switch t := draft.Type(); {
	case base == draft:
		return draft
	case t == Scalar:
		return NewScalar(r.scalar(draft.value))
	case t == Array:
		return draft.WithValues(eachScalar(draft.Values(), r.scalar))
	}

	// Rename the members. A key of an object or map is replaced at once, while a new item also needs a position.
	n := draft
	items := draft.Elements()
	hasNew := false
	for i, it := range items {
		parent, _, _ := draft.Place(it.ID)
		items[i] = Item{r.of(it.ID), r.of(parent), r.apply(base.Get(it.ID), it.Value)}
		switch {
		case items[i].ID == it.ID:
			n = n.With(it.ID, items[i].Value)
		case draft.HasOrder():
			hasNew = true
		default:
			n = n.With(it.ID, nil).With(items[i].ID, items[i].Value)
		}
	}
	if !hasNew {
		return n
	}

	// The draft's positions have this device's tag. Arranging the items again from the base gives all devices the same.
	if !base.HasOrder() {
		base = New(draft.items().index.of)
	}
	n, err := base.Carry(arrayKey, draft).Arrange(items, sharedTag)
	if err != nil {
		return NewInvalid(err)
	}
	return n
}
