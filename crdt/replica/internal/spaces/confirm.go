package spaces

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/confirm"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// A workspace's documents have the members of its index, so its confirmation stands for all of them.

// BindConfirmation gives the document its confirmation, before it is first loaded. While isExempt reports true, it needs none.
func (d *Doc) BindConfirmation(all *confirm.Set, isExempt func() bool) {
	d.isExempt = isExempt
	d.confirmation = all.NewDoc(d.stored, d.members, d.release)
	d.carrier.OnPulled(d.confirmation.NotePulled)
}

// Confirmation returns the confirmation that decides about a loaded document.
func (d *Doc) Confirmation() *confirm.Doc {
	if w := d.Workspace(); w != nil {
		return w.index.confirmation
	}
	return d.confirmation
}

// reviewConfirmation brings the document's confirmation up to date, unless another decides. The document is locked.
func (d *Doc) reviewConfirmation(s *stored.State) {
	if d.IsPage() || d.isExempt() {
		d.confirmation.Waive()
	} else {
		d.confirmation.Review(s.Core)
	}
}

// refusal is hold, with the reasons that a confirmation ends. mu is held.
func (d *Doc) refusal(s *stored.State) error {
	if err := d.hold(s); err != nil {
		return err
	}
	d.reviewConfirmation(s)
	return d.Confirmation().Check()
}

// release does the work that has waited for the document's confirmation.
func (d *Doc) release() {
	docs := []*Doc{d}
	if w := d.Indexed(); w != nil {
		for _, loaded := range d.set.Loaded() {
			if page := w.space.doc(loaded.ID()); page != nil {
				docs = append(docs, page)
			}
		}
		defer d.spaces.revisitAll(w.space)
	}

	for _, doc := range docs {
		_ = doc.stored.Use(context.Background(), func(s *stored.State) error { // a damaged document has reported itself
			doc.supplier.SupplySoon(s)
			doc.stored.CorrectSoon(s)
			return nil
		})
	}
	d.set.NoteChanged()
}
