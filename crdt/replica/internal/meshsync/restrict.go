package meshsync

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
)

// restriction narrows a document's circle to the members of its workspace. The catalog's mu guards it.
type restriction struct {
	admits  func(commit.Author) bool // nil admits all
	members *mesh.Members            // as the document has them; nil if the circle has them all
	before  *mesh.Circle             // the circle before the last Update
}

// narrow returns those members that are admitted, and remembers all for the next call if it omits any.
func (r *restriction) narrow(members *mesh.Members) mesh.Members {
	refused := func(a commit.Author) bool { return r.admits != nil && !r.admits(a) }
	if !slices.ContainsFunc(members.Devices, refused) {
		r.members = nil
		return *members
	}
	r.members = members
	return mesh.Members{
		Devices: slices.DeleteFunc(slices.Clone(members.Devices), refused),
		Keepers: slices.DeleteFunc(slices.Clone(members.Keepers), refused),
	}
}

// Restrict limits sync and presence to the members that admits accepts, from the next Update of the members on. Call it
// again when the answers change: that takes effect at once, without loading the document. admits must take no lock.
func (d *Doc) Restrict(admits func(commit.Author) bool) {
	x := &d.mesh.catalog
	x.mu.Lock()
	wasRestricted := d.restriction.admits != nil
	d.restriction.admits = admits
	before := x.table.Circle(d.id)
	if wasRestricted && before != nil {
		x.table.SetMembers(d.id, d.restriction.narrow(cmp.Or(d.restriction.members, new(before.Members))))
	}
	after := x.table.Circle(d.id)
	if after != before {
		x.unsaved[d] = true
	}
	x.mu.Unlock()

	if after != before {
		d.applyMembership(before, after)
	}
}

// NoteSettled records that the document has the members of a team, until its next amendment. The caller holds its turn.
func (d *Doc) NoteSettled(team [16]byte) {
	x := &d.mesh.catalog
	x.mu.Lock()
	defer x.mu.Unlock()
	if d.notes.Settled != team {
		d.notes.Settled, x.unsaved[d] = team, true
	}
}

// Settled returns the team of NoteSettled, which outlasts a restart, or zero. It does not load the document.
func (d *Doc) Settled() [16]byte {
	return withTable(d.mesh, func(*mesh.Table) [16]byte { return d.notes.Settled })
}

// withoutNewcomers leaves out the members to whom some commits have just given a workspace's document. They have yet to
// fetch it, and a comparison follows in case they have a copy. An edit goes to them all the same.
func (d *Doc) withoutNewcomers(audience []*partner, commits []block.Block) []*partner {
	before := withTable(d.mesh, func(*mesh.Table) *mesh.Circle { return d.restriction.before })
	isNew := func(p *partner) bool { return !before.Has(p.author) }
	if before == nil || !slices.ContainsFunc(audience, isNew) || !d.isRestricted() || slices.ContainsFunc(commits, mayEdit) {
		return audience
	}
	for _, p := range audience {
		if isNew(p) {
			d.mesh.partners.compareSoon(p.author)
		}
	}
	return slices.DeleteFunc(audience, isNew)
}

func mayEdit(b block.Block) bool {
	c, _, err := commit.Decode(b)
	return err != nil || c.Envelope == nil || len(c.Envelope.Sealed) > 0
}

func (d *Doc) isRestricted() bool {
	return withTable(d.mesh, func(*mesh.Table) bool { return d.restriction.admits != nil })
}
