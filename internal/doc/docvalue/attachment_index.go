package docvalue

import (
	"slices"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// AttachmentIndex finds attachments in the versions of one document. A call costs as much as the difference from the
// previous call's version. The zero value is ready, and safe for concurrent use.
type AttachmentIndex struct {
	mu      sync.Mutex
	version *Node
	byRoot  map[cid.Cid][]commit.Blob
}

// Find returns the attachments of a version that have these roots, in the order of [Node.Attachments]. Only ordering
// several takes a walk.
func (x *AttachmentIndex) Find(version *Node, roots ...cid.Cid) (found []commit.Blob) {
	if len(roots) == 0 {
		return nil
	}
	found = x.lookUp(version, roots)
	if len(found) < 2 {
		return found
	}
	wanted := make(map[cid.Cid]bool)
	for _, root := range roots {
		wanted[root] = true
	}
	return slices.DeleteFunc(slices.Collect(version.Attachments()), func(b commit.Blob) bool { return !wanted[b.Root] })
}

func (x *AttachmentIndex) lookUp(version *Node, roots []cid.Cid) (found []commit.Blob) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byRoot == nil {
		x.byRoot = make(map[cid.Cid][]commit.Blob)
	}
	x.replace(x.version, version)
	x.version = version
	for _, root := range roots {
		found = append(found, x.byRoot[root]...)
	}
	return found
}

// replace exchanges the attachments of one value for those of another, and skips the parts that they share.
func (x *AttachmentIndex) replace(old, new *Node) {
	if old == new {
		return
	}
	if old.Type() == new.Type() && old.kind == commit.Map {
		keys := make(map[string]bool)
		for d := range ranked.Diff(old.below(), new.below()) {
			keys[d.Key.key] = true
		}
		for d := range ranked.Diff(old.items().below(), new.items().below()) {
			keys[d.Key.key] = true
		}
		for key := range keys {
			x.replace(old.Peek(key), new.Peek(key))
		}
		return
	}

	for b := range old.Attachments() {
		if i := slices.Index(x.byRoot[b.Root], b); i >= 0 {
			x.byRoot[b.Root] = slices.Delete(x.byRoot[b.Root], i, i+1)
		}
		if len(x.byRoot[b.Root]) == 0 {
			delete(x.byRoot, b.Root)
		}
	}
	for b := range new.Attachments() {
		x.byRoot[b.Root] = append(x.byRoot[b.Root], b)
	}
}
