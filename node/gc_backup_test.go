package node_test

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestABackupThatHangsIsNamed(t *testing.T) {
	const size = 2 << 20
	ctx, n := t.Context(), mustOpen(t, t.TempDir())
	defer n.Close()
	link := must.Get(n.Add(ctx, bytes.NewReader(randomBytes(1, size)), node.AddOptions{}))
	r, w := io.Pipe()
	ended := make(chan error)
	go func() { ended <- n.Backup(ctx, w, nil) }()
	must.Get(r.Read(make([]byte, 1)))
	must.Succeed(t, n.Unpin(ctx, link.Cid))
	named := func() bool {
		return slices.ContainsFunc(slices.Collect(n.Doctor(ctx)), func(f node.Finding) bool { return f.Name == "backup" })
	}
	res := must.Get(n.GC(ctx, node.GCOptions{}))
	if res.Freed != 0 || res.Reclaimed != 0 || res.Pending < size || res.BackupSince.IsZero() || !named() {
		t.Errorf("during the backup: %+v; doctor names it: %v", res, named())
	}
	r.Close()
	<-ended
	res = must.Get(n.GC(ctx, node.GCOptions{}))
	if res.Reclaimed < size || res.Pending != 0 || !res.BackupSince.IsZero() || named() {
		t.Errorf("after the backup: %+v; doctor names it: %v", res, named())
	}
}
