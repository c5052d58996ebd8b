package workspace

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// PastNames has the last name that the history of an index gives each document, even in an entry that is void or deleted.
// It is only a cache of that history, so a restart loses nothing. The zero value has read no commit.
type PastNames struct {
	read  []commit.ID // the version up to which the history was read
	names map[commit.ID]string
}

// Of returns a document's last name, or "".
func (p *PastNames) Of(doc commit.ID) string { return p.names[doc] }

// Read takes the names from those commits of a version that it has not read yet.
func (p *PastNames) Read(index *crdt.Doc, blocks crdt.Blocks, version []commit.ID) error {
	isCompacted := func(id commit.ID) bool { return !index.Has(id) }
	if p.names == nil || slices.ContainsFunc(p.read, isCompacted) {
		if err := p.begin(index); err != nil {
			return err
		}
	}

	for _, id := range index.Since(version, p.read) {
		b, err := blocks.Block(id)
		if err != nil {
			return err
		}
		ops, err := opsOf(index, b)
		if err != nil {
			return err
		}
		p.take(ops)
	}

	if index.Locked() == 0 { // otherwise a key may yet open some of these commits
		p.read = version
	}
	return nil
}

// begin goes to the start of the history, which after a compaction has names already.
func (p *PastNames) begin(index *crdt.Doc) error {
	if !index.Compacted() {
		*p = PastNames{names: make(map[commit.ID]string)}
		return nil
	}
	base, err := index.Origin()
	if err != nil {
		return err
	}
	past, err := index.At(base.At)
	if err != nil {
		return err
	}
	*p = PastNames{read: []commit.ID{base.At}, names: ListingOf(past).names}
	return nil
}

// take notes the operations that set docs/ID/name.
func (p *PastNames) take(ops *commit.Ops) {
	for op := range ops.All() {
		path := pathOf(ops, op)
		if op.Code != commit.OpSet || len(path) != 3 || path[0] != keyDocs || path[2] != keyName {
			continue
		}
		name, _ := commit.Value(op.Data).(string)
		if doc, ok := parseID(path[1]); ok && name != "" {
			p.names[doc] = name
		}
	}
}
