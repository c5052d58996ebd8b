package meshsync

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/contacts"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// The catalog numbers the changes of all documents. One number for each member, that of the last change before their
// comparison, then tells which versions it had, long after it has gone and without a list of them.

// exceptionsMax is how many documents may differ in a comparison that goes on record. With more, the earlier one stays.
const exceptionsMax = 256

// noteVersion numbers a document's new version. The catalog is locked.
func (d *Doc) noteVersion() {
	x := &d.mesh.catalog
	x.changes++
	d.notes.Change, d.notes.Supplier = x.changes, commit.Author{}
}

// noteDisputes records whether a document can have lost or late work. The catalog and the document are locked.
func (d *Doc) noteDisputes(core *crdt.Doc, amended bool) {
	if amended {
		d.recovered = roster.HasRecovery(core)
	}
	if undisputed := !d.recovered && !inspect.HasRepeats(core); undisputed != d.notes.Undisputed {
		d.notes.Undisputed, d.mesh.catalog.unsaved[d] = undisputed, true
	}
}

// IsUndisputed reports whether the document is known to have neither lost nor late work. It does not load it.
func (d *Doc) IsUndisputed() bool {
	return withTable(d.mesh, func(*mesh.Table) bool { return d.notes.Undisputed })
}

// NoteSupplier hears of commits from a peer that were just stored. If they include all heads, the peer has this version.
func (d *Doc) NoteSupplier(from peer.ID, commits []block.Block, heads []crdt.Head) {
	device, err := roster.Device(from)
	if err != nil {
		return
	}
	d.mesh.o.Station.Contacts.Met(device)

	sent := slices.DeleteFunc(store.IDs(heads), func(id commit.ID) bool {
		c := id.Cid()
		return !slices.ContainsFunc(commits, func(b block.Block) bool { return b.Cid() == c })
	})
	summary := mesh.Summarize(d.id, sent)

	x := &d.mesh.catalog
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.table.Summary(d.id) == summary {
		d.notes.Supplier, x.unsaved[d] = device, true
	}
}

// noteComparison records a member's answer to the digests that this device has sent, or why none has come.
func (m *Mesh) noteComparison(ctx context.Context, with peer.ID, sent []wire.Digest, answer wire.Comparison, listed bool, err error) {
	book := m.o.Station.Contacts
	device, _ := roster.Device(with) // the zero key is no member
	switch {
	case err == nil && listed:
		m.noteVersions(device, sent, answer)
	case err == nil:
		book.Met(device)
	case !errors.Is(ctx.Err(), context.Canceled) && !station.IsBusy(err) && m.o.Station.Online() && redial.Connected(m.o.Station.Host, with):
		book.Unanswered(device)
	}
}

// noteRequest records a member's own comparison. Only equal digests show its versions.
func (m *Mesh) noteRequest(member commit.Author, theirs []wire.Digest, answer wire.Comparison) {
	if len(answer.Buckets) == 0 {
		m.noteVersions(member, theirs, wire.Comparison{})
	} else {
		m.o.Station.Contacts.Met(member)
	}
}

// noteVersions records which versions a member has. An answer about digests that have changed since shows only that it is there.
func (m *Mesh) noteVersions(member commit.Author, sent []wire.Digest, answer wire.Comparison) {
	var had contacts.Versions
	var differences map[commit.ID]mesh.Difference
	isCurrent := withTable(m, func(t *mesh.Table) bool {
		had.Change = m.catalog.changes
		if len(answer.Buckets) > 0 {
			differences = t.Differences(member, len(sent), answer)
		}
		return slices.Equal(sent, t.Digests(member, len(sent)))
	})
	if !isCurrent || len(differences) > exceptionsMax {
		m.o.Station.Contacts.Met(member)
		return
	}

	for id := range differences {
		had.Except = append(had.Except, mesh.Summarize(id, nil).Key)
	}
	slices.Sort(had.Except)
	m.o.Station.Contacts.Compared(member, had, func(id commit.ID) bool { _, differs := differences[id]; return differs })
}

// noteDial records why a member could not be dialled.
func (m *Mesh) noteDial(ctx context.Context, member commit.Author, err error) {
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) && !errors.Is(err, netswitch.ErrOffline) && m.o.Station.Online() {
		m.o.Station.Contacts.Unreached(member, err)
	}
}

// Behind returns those of some documents whose version here a member is not known to have. The report is nil unless the
// member has just made one.
func (m *Mesh) Behind(member commit.Author, docs []*Doc, report *Report) (behind []*Doc) {
	had := m.o.Station.Contacts.Get(member).Had
	x := &m.catalog
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, d := range docs {
		summary := x.table.Summary(d.id)
		_, differed := slices.BinarySearch(had.Except, summary.Key)
		wasCompared := had.Change > 0 && d.notes.Change <= had.Change && !differed && x.table.Circle(d.id).Has(member)
		has := wasCompared || d.notes.Supplier == member

		// Another version than one that it has had is a later one, unless the member has lost the document.
		if report != nil {
			theirs := report.theirs[summary.Key]
			has = theirs != wire.Digest{} && (has || theirs == summary.Print)
		}
		if !has {
			behind = append(behind, d)
		}
	}
	return behind
}
