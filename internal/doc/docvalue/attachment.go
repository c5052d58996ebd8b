package docvalue

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// JSON never carries the key of an attachment. A value that has passed through JSON therefore only names its
// attachments by their roots, and so does an embed or a format.

// Attachments yields all attachments in a value.
func (n *Node) Attachments() iter.Seq[commit.Blob] {
	return func(yield func(commit.Blob) bool) { n.eachAttachment(yield) }
}

func (n *Node) eachAttachment(yield func(commit.Blob) bool) bool {
	if b, ok := n.Scalar().(commit.Blob); ok {
		return yield(b)
	}
	for _, v := range n.Values() {
		if b, ok := v.(commit.Blob); ok && !yield(b) {
			return false
		}
	}
	for _, child := range n.PeekAll() {
		if !child.eachAttachment(yield) {
			return false
		}
	}
	return true
}

// LacksKey reports whether an attachment has a root but no key, as it does after passing through JSON.
func LacksKey(b commit.Blob) bool { return b.Root.Defined() && b.Key == commit.BlobKey{} }

// AttachmentIn reports whether a decoded JSON value describes an attachment, and returns that without its key.
func AttachmentIn(v any) (b commit.Blob, ok bool) {
	object, _ := v.(members)
	if len(object) != 3 || object["attachment"] == nil || object["name"] == nil || object["size"] == nil {
		return b, false
	}
	data, err := json.Marshal(object)
	if err != nil || b.UnmarshalJSON(data) != nil {
		return b, false
	}
	return b, b.Root.Defined()
}

// MimicsAttachment reports whether a value is an ordinary object or map that has the JSON of an attachment.
func (n *Node) MimicsAttachment() bool {
	if _, ok := n.Peek("attachment").Scalar().(string); !ok {
		return false
	}
	_, ok := AttachmentIn(n.PlainJSON())
	return ok
}

// checkMimics refuses a value from JSON in which an attachment has become an ordinary object. That would print like the
// original, and never open. One that the old value has in the same place stays.
func checkMimics(old, v *Node) error {
	if v.Type() == Scalar {
		return nil
	}
	unchanged := old.MimicsAttachment() && printed(v.PlainJSON()) == printed(old.PlainJSON())
	if v.MimicsAttachment() && !unchanged {
		return fmt.Errorf("%w: attachment %.80q cannot be copied as JSON, which omits its key; leave it out, "+
			"save the file with p2pnode doc cat, and add it with p2pnode doc attach", ErrValue, v.Peek("name").Scalar())
	}
	for key, child := range v.PeekAll() {
		if err := checkMimics(old.Peek(key), child); err != nil {
			return fmt.Errorf("key %.80q: %w", key, err)
		}
	}
	return nil
}

// WithKeys returns an edited copy in which each attachment has its key. A missing key is taken from the base, or from
// another value of the copy. Without one the edit is refused, since no member could open the file. The same holds for a
// new embed or format that names an attachment: only an ordinary value keeps the key and the content. For these
// the latest version counts too, since an editor may embed an upload before it has seen the version that stores it.
func WithKeys(base, draft, latest *Node) (*Node, error) {
	k := keyring{
		inBase:   sync.OnceValue(base.keyedAttachments),
		inDraft:  sync.OnceValue(draft.keyedAttachments),
		inLatest: sync.OnceValue(latest.keyedAttachments),
	}
	return k.complete(nil, base, draft)
}

func (n *Node) keyedAttachments() map[cid.Cid]commit.Blob {
	byRoot := make(map[cid.Cid]commit.Blob)
	for b := range n.Attachments() {
		if !LacksKey(b) {
			byRoot[b.Root] = b
		}
	}
	return byRoot
}

// A keyring finds the keys of attachments by their roots. It walks a version only when a key is missing,
// so the cost of other edits stays in proportion to their changes.
type keyring struct {
	inBase, inDraft, inLatest func() map[cid.Cid]commit.Blob
}

func (k keyring) find(root cid.Cid) (commit.Blob, bool) {
	if b, ok := k.inBase()[root]; ok {
		return b, true
	}
	b, ok := k.inDraft()[root]
	return b, ok
}

// complete returns a part of the draft with all keys. The path is in terms of package crdt.
func (k keyring) complete(path []string, base, draft *Node) (*Node, error) {
	if base == draft || draft == nil {
		return draft, nil
	}
	switch draft.kind {
	case commit.Map:
		return k.completeMap(path, base, draft)
	case commit.Text:
		return draft, k.checkMarks(path, base, draft)
	case commit.List:
		return k.completeArray(path, draft)
	}

	b, ok := draft.value.(commit.Blob)
	if !ok || !LacksKey(b) {
		return draft, nil
	}
	b, err := k.withKey(path, b)
	return NewScalar(b), err
}

func (k keyring) withKey(path []string, b commit.Blob) (commit.Blob, error) {
	stored, ok := k.find(b.Root)
	if !ok {
		return b, fmt.Errorf("%s: %w: attachment %.80q lacks its key, which JSON omits, and the edited version does not hold it; store the Blob that Attach has returned",
			describe(path), ErrValue, b.Name)
	}
	stored.Name = b.Name
	return stored, nil
}

func (k keyring) completeMap(path []string, base, draft *Node) (*Node, error) {
	result := draft
	for d := range ranked.Diff(base.below(), draft.below()) {
		child, err := k.complete(append(slices.Clip(path), d.Key.key), d.Old, d.New)
		if err != nil {
			return nil, err
		}
		if child != d.New {
			result = &Node{kind: commit.Map, children: result.below().Put(d.Key, child), index: draft.index}
		}
	}
	if result != draft && draft.union != nil {
		result.unite(draft)
	}
	return result, nil
}

func (k keyring) completeArray(path []string, draft *Node) (_ *Node, err error) {
	lacksKey := func(v any) bool {
		b, ok := v.(commit.Blob)
		return ok && LacksKey(b)
	}
	if !slices.ContainsFunc(draft.Values(), lacksKey) {
		return draft, nil
	}

	values := slices.Clone(draft.Values())
	for i, v := range values {
		if !lacksKey(v) {
			continue
		}
		if values[i], err = k.withKey(path, v.(commit.Blob)); err != nil {
			return nil, err
		}
	}
	return draft.WithValues(values), nil
}

// checkMarks refuses the new embeds and formats that name an attachment which is stored nowhere.
func (k keyring) checkMarks(path []string, base, draft *Node) error {
	for _, a := range draft.Marks().Unstored() {
		if !strings.Contains(a.Value, `"attachment"`) {
			continue
		}
		var v any
		_ = json.Unmarshal([]byte(a.Value), &v) // a mark holds JSON
		isSame := func(old marks.Mark) bool { return old.Value == a.Value }
		if b, ok := k.unknownIn(v); ok && !slices.ContainsFunc(base.Marks().All(), isSame) {
			return fmt.Errorf("%s: %w: an embed or format names attachment %.80q, whose key the document does not hold; store the Blob that Attach has returned in a field too",
				describe(path), ErrValue, b.Name)
		}
	}
	return nil
}

// unknownIn searches decoded JSON for an attachment whose key none of the three versions has.
func (k keyring) unknownIn(v any) (commit.Blob, bool) {
	if b, ok := AttachmentIn(v); ok {
		_, known := k.find(b.Root)
		if !known {
			_, known = k.inLatest()[b.Root]
		}
		return b, !known
	}

	parts, _ := v.([]any)
	object, _ := v.(members)
	for _, member := range object {
		parts = append(parts, member)
	}
	for _, part := range parts {
		if b, ok := k.unknownIn(part); ok {
			return b, true
		}
	}
	return commit.Blob{}, false
}
