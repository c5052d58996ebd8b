package crdt

import (
	"cmp"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
)

// Tx is a transaction on the document's root map. Positions in texts and lists reflect all
// earlier edits, including its own. Reads of the Doc do not change until the Tx ends. The first
// invalid edit fails the Tx.
//
// A Tx copies the values passed to it. Edits have no effect on the zero Tx, or after its Update
// has returned.
type Tx struct {
	Keys
	edits edit.Tx
}

func newTx() *Tx {
	tx := new(Tx)
	tx.Keys.tx = &tx.edits
	return tx
}

// Update applies the edits of f atomically: if f or an edit fails, nothing changes. Seal turns
// them into a commit. f must not retain any part of the Tx.
func (d *Doc) Update(f func(*Tx) error) error {
	if f == nil {
		return d.refuseNil()
	}
	tx := newTx()
	return d.editor.Update(&tx.edits, func() error { return f(tx) })
}

// TransactionSizeMax is the maximum size of the edits of [Doc.Transact] in bytes. Each edit counts about 40 bytes
// besides its key and value. A peer holds all commits of a transaction until the last arrives, so this is well below
// [WaitingMax].
const TransactionSizeMax = edit.TransactionSizeMax // 32 MiB

// Transact is like Update for edits that may need several commits, up to [TransactionSizeMax]. A single value must
// still fit in one: see [ValueSizeMax]. Earlier edits must be sealed. Call Seal until it returns the zero Block, and
// publish only the last head: the earlier commits then have no signature, so every replica applies all of them or
// none. Undo reverts them together.
func (d *Doc) Transact(f func(*Tx) error) error {
	if f == nil {
		return cmp.Or(d.core.History.CheckSealed("edit"), d.refuseNil())
	}
	tx := newTx()
	return d.editor.Transact(&tx.edits, func() error { return f(tx) })
}

func (d *Doc) refuseNil() error {
	return fmt.Errorf("edit %s: the function is nil: %w", d.ID(), commit.ErrMalformed)
}

// Seal closes the open commit and returns it with its head, signed with the author's key. wall
// is the time to display, in Unix milliseconds. Without edits it returns the zero Block. After
// an Undo or Transact that spans several commits, it opens the next one.
func (d *Doc) Seal(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	return sealed(d.editor.Seal(key, wall))
}

// Merge makes an empty commit that joins as many heads as possible, if there are more than
// [commit.ParentsMax]. Call it until it returns the zero Block. Edits must be sealed.
func (d *Doc) Merge(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	return sealed(d.editor.Merge(key, wall))
}

// ValueSizeMax returns the size in bytes of the largest value that can be set or added at path.
// An Update must fit in one commit, so the limit is the same for all documents.
func ValueSizeMax(path ...string) int { return edit.ValueSizeMax(path...) }

// Full reports whether the edits exceed one commit, so that the Tx will fail.
func (tx *Tx) Full() bool { return tx.edits.Full() }

// inner returns the edits, or nil if tx is nil.
func (tx *Tx) inner() *edit.Tx {
	if tx == nil {
		return nil
	}
	return &tx.edits
}

// Grant gives an author a role. A role below Write voids the author's commits that this replica has
// not seen. The Tx fails with ErrRole if it would leave the document without a manager.
func (tx *Tx) Grant(author commit.Author, role commit.Role) { tx.inner().Grant(author, role) }

// Migrate makes the edits of f a migration, in a Tx of [Doc.Transact]. No undo reverts it. Its author corrects it when
// concurrent commits arrive ([Doc.CorrectUndos]), or another writer after the author's removal:
//
//   - Its registers yield to concurrent edits.
//   - Of concurrent migrations with one name, only one adds to a counter, and equal insertions stay once.
//   - Where one of them has read newer content than the others, its result stands.
//   - If it becomes void, the counters and texts that valid edits have changed keep their migrated content.
//
// The name "" is for conversions, which replace a value by an equal one of another kind. Conversions are applied first,
// then named migrations, then the other edits of the Tx, so none may depend on a later one.
func (tx *Tx) Migrate(name string, f func()) {
	if tx.inner().Detached() {
		return
	}
	outer := tx.edits.Marker
	tx.edits.Marker = marker.Migration + name
	defer func() { tx.edits.Marker = outer }()
	f()
}
