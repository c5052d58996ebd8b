package node_test

import (
	"bytes"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// Restored cache is not served, but that must not keep its missing parts from being fetched.
func TestRestoredCacheIsCompletedInPublic(t *testing.T) {
	t.Parallel()
	ctx, data, dir := t.Context(), randomBytes(3, 2<<20), t.TempDir()
	provider, old, n := online(t, node.Options{}), online(t, node.Options{Repo: t.TempDir()}), online(t, node.Options{})
	root := addNamed(t, provider, "", data)
	must.Succeed(t, old.Connect(ctx, provider.Addrs()[0]), n.Connect(ctx, provider.Addrs()[0]))
	_, err := old.Session(ctx).Get(ctx, root)
	must.Succeed(t, err)
	_, err = tryBackUp(t, awaitStored(t, old, root), dir)
	must.Succeed(t, err)
	_, err = n.Restore(ctx, []string{dir}, node.RestoreOptions{})
	must.Succeed(t, err)
	if _, err := n.Public().Local().Get(ctx, root); err == nil {
		t.Error("a restored block without a root is served")
	}
	if !bytes.Equal(read(t, ctx, n, root), data) {
		t.Error("other bytes")
	}
}
