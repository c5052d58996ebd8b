package crdt_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// transact makes the commits of a transaction.
func (r *replica) transact(f func(*crdt.Tx)) (commits []block.Block, err error) {
	err = r.Transact(func(tx *crdt.Tx) error { f(tx); return nil })
	for err == nil {
		var b block.Block
		if b, _, err = r.Seal(r.key, 0); b.Size() == 0 {
			break
		}
		r.keep(b)
		commits = append(commits, b)
	}
	return commits, err
}

func TestATransactionArrivesAndIsUndoneAsAWhole(t *testing.T) {
	g := group(t, 2)
	a, b := g[0], g[1]
	a.edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "()") })
	b.pull(a)
	paste := strings.Repeat("é🙂", 100_000)
	commits, err := a.transact(func(tx *crdt.Tx) {
		tx.Text("t").Insert(1, paste)
		tx.List("l").Insert(0, paste[:120_000], 1, paste[:120_000], paste[:120_000])
		for i := range 2 * commit.ObjectsMax {
			tx.Map("m").Set(fmt.Sprint(i), i)
		}
	})
	if err != nil || len(commits) < 5 {
		t.Fatalf("%d commits, %v", len(commits), err)
	}
	for _, c := range commits[:len(commits)-1] {
		b.receive([]block.Block{c}, a.heads()...)
		want(t, b, `{"t":"()"}`)
	}
	b.receive(commits[len(commits)-1:], a.heads()...)
	whole := show(t, b)
	if v := b.View(); v["t"] != "("+paste+")" || len(v["l"].([]any)) != 4 || len(v["m"].(map[string]any)) != 2*commit.ObjectsMax {
		t.Fatal("the transaction is not whole")
	}
	a = restored(t, a)
	undoAll(t, a, a.Undo)
	want(t, a, `{"t":"()"}`)
	if undoAll(t, a, a.Redo); show(t, a) != whole {
		t.Error("Redo does not restore the transaction")
	}
}

func TestATransactionOverALimitChangesNothing(t *testing.T) {
	r := group(t, 1)[0]
	for name, edit := range map[string]func(*crdt.Tx){
		"value": func(tx *crdt.Tx) { tx.Set("big", make([]byte, commit.SizeMax)) },
		"total": func(tx *crdt.Tx) { tx.Text("big").Insert(0, strings.Repeat("x", crdt.TransactionSizeMax)) },
	} {
		_, err := r.transact(func(tx *crdt.Tx) { tx.Text("t").Insert(0, strings.Repeat("x", commit.SizeMax)); edit(tx) })
		if want(t, r, `{}`); !errors.Is(err, crdt.ErrFull) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSpliceAtRefusals(t *testing.T) {
	g := group(t, 2)
	a, b := g[0], g[1]
	first := a.edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "ab") })
	b.pull(a)
	voided := b.edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "void") })
	a.edit(func(tx *crdt.Tx) { tx.Grant(commit.AuthorOf(b.key), commit.None); tx.Text("t").Insert(2, "cd") })
	a.pull(b)
	for name, c := range map[string]struct {
		version commit.ID
		splice  crdt.Splice
		edited  bool
		want    error
	}{
		"an unknown version":   {version: commit.ID{1}, want: crdt.ErrMissing},
		"a void version":       {version: voided.ID, want: crdt.ErrMissing},
		"beyond the version":   {version: first.ID, splice: crdt.Splice{Pos: 1, Old: "bc"}, want: crdt.ErrPosition},
		"after another splice": {version: first.ID, edited: true, want: crdt.ErrPosition},
	} {
		_, err := a.transact(func(tx *crdt.Tx) {
			if c.edited {
				tx.Text("t").Insert(0, "x")
			}
			tx.Text("t").SpliceAt([]commit.ID{c.version}, c.splice)
		})
		if want(t, a, `{"t":"abcd"}`); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := a.Revert(voided.ID); !errors.Is(err, crdt.ErrMissing) {
		t.Errorf("Revert of a void commit: %v", err)
	}
	if err := b.Revert(first.ID); !errors.Is(err, crdt.ErrRole) {
		t.Errorf("Revert of another author's commit: %v", err)
	}
}
