package live

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
)

func newFollower(t *testing.T, ticket string) (_ *Follower, dir string) {
	dir = t.TempDir()
	m := must.Get(mirror.Open(dir, mirror.Options{}))
	t.Cleanup(func() { m.Close() })
	return &Follower{Node: openNode(t), Mirror: m, Ref: ticket, Board: new(Board), Note: t.Logf,
		OnUpdate: func(node.Version, extract.Result, bool) {}, OnState: func(_ node.Version, problem string) { t.Log(problem) }}, dir
}

func TestFollowerRunsUntilWithdrawal(t *testing.T) {
	s := newSource(t, "a", "d/b")
	ticket := s.wantVersion(counts{files: 2, hashed: 2}).Ticket
	f, dir := newFollower(t, ticket)
	steps := []func(){
		func() { s.write("a", "second"); s.wantVersion(counts{files: 2, hashed: 1}) },
		func() { must.Do(os.Remove(filepath.Join(dir, "a"))) },
		func() { must.Get(s.o.Client.Withdraw(t.Context(), ticket)) },
	}
	f.OnUpdate = func(_ node.Version, _ extract.Result, whole bool) {
		if whole {
			steps[0]()
			steps = steps[1:]
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := f.Run(ctx); !errors.Is(err, node.ErrWithdrawn) {
		t.Errorf("Run returned %v with %d steps left, want %v", err, len(steps), node.ErrWithdrawn)
	}
	if got := string(must.Get(os.ReadFile(filepath.Join(dir, "a")))); got != "second" {
		t.Errorf("the file has %q, want %q", got, "second")
	}
}

func TestFollowerCollectsAndNeverGoesBack(t *testing.T) {
	s := newSource(t, "a", "d/b")
	f, _ := newFollower(t, s.wantVersion(counts{files: 2, hashed: 2}).Ticket)
	first := must.Get(f.Once(t.Context()))
	s.write("a", "second")
	s.wantVersion(counts{files: 2, hashed: 1})
	must.Do(os.Chtimes(f.Mirror.State("collected"), time.Time{}, time.Now().Add(-2*collectPeriod)))
	second := must.Get(f.Once(t.Context()))
	if _, err := f.Node.Local().Get(t.Context(), first.Cid); err == nil {
		t.Error("the first root is still stored")
	}
	if files := must.Get(f.Node.InPlace(t.Context(), second.Cid)); files.Files != 2 || len(files.Problems) > 0 {
		t.Errorf("the follower serves %+v, want 2 files without problems", files)
	}
	if err := f.sync(t.Context(), first, true); err == nil || !strings.Contains(err.Error(), "newer version") {
		t.Errorf("going back: got %v, want a refusal that names a newer version", err)
	}
}

func TestReplacedFilesBringACollection(t *testing.T) {
	s := newSource(t, "a", "b")
	f, _ := newFollower(t, s.wantVersion(counts{files: 2, hashed: 2}).Ticket)
	first := must.Get(f.Once(t.Context()))
	s.write("a", "second")
	s.wantVersion(counts{files: 2, hashed: 1})
	must.Get(f.Once(t.Context()))
	if _, err := f.Node.Local().Get(t.Context(), first.Cid); err != nil || f.replaced != 1 {
		t.Fatalf("%d replaced files count, want 1; reading the first root gives %v, want no error", f.replaced, err)
	}

	f.replaced = 2 * growthMin / referenceSize
	s.write("a", "third")
	s.wantVersion(counts{files: 2, hashed: 1})
	must.Get(f.Once(t.Context()))
	if _, err := f.Node.Local().Get(t.Context(), first.Cid); err == nil || f.replaced != 0 {
		t.Errorf("%d replaced files count, want 0; reading the first root gives %v, want an error", f.replaced, err)
	}
}
