package replica

import (
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// handle is a document as the packages below internal see it. Each declares the methods that it needs, and documents
// them. On Doc itself they would be public.
type handle struct{ *Doc }

func (h handle) Alive() error         { return h.alive() }
func (h handle) Circle() *mesh.Circle { return h.circle() }

// privateDocs returns the private ones among Docs.
func (r *Replica) privateDocs() (list []handle) {
	for _, d := range r.Docs() {
		if d.private {
			list = append(list, handle{d})
		}
	}
	return list
}

// RecoveryKey returns the key that the first commit names. It loads the document only if that commit was compacted.
func (h handle) RecoveryKey(ctx context.Context) (key commit.Author, ok bool) {
	var members roster.List
	if b, err := h.replica.store.Block(ctx, h.id); err != nil {
		members, _ = h.Devices(ctx) // a damaged document is not listed
	} else if _, a := roster.AmendmentOf(b); a != nil {
		for _, g := range a.Grants {
			members = append(members, crdt.Device{Grant: g})
		}
	}
	if i := slices.IndexFunc(members, func(m crdt.Device) bool { return m.Role == commit.Recovery }); i >= 0 {
		return members[i].Card.Device, true
	}
	return key, false
}
