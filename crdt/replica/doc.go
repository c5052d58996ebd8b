package replica

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
)

// Doc is a stored document. It is safe for concurrent use.
type Doc struct {
	replica *Replica
	id      commit.ID
	name    string
	stored  stored.Doc
	version version
	syncer  syncer.Syncer

	carrier *carrier.Doc
	place   *spaces.Doc // nil in version 1
}

// newDoc returns a document that the replica does not list yet.
func newDoc(r *Replica, id commit.ID, name string, on shelf) *Doc {
	d := &Doc{replica: r, id: id, name: name}
	d.version, d.syncer = on.open(d)
	return d
}

// ID returns the document's global ID.
func (d *Doc) ID() commit.ID { return d.id }

// Name returns the document's local name, or "".
func (d *Doc) Name() string { return d.name }

// convert returns a list of a lower layer with its exported type. Those are no aliases, since the package that declares a
// released type is part of the API.
func convert[From, To any](list []From, to func(From) To) (converted []To) {
	for _, x := range list {
		converted = append(converted, to(x))
	}
	return converted
}
