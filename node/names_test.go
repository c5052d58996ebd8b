package node_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// filesHolding returns the files below dir that contain secret.
func filesHolding(dir string, secret []byte) (paths []string) {
	must.Do(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && bytes.Contains(must.Get(os.ReadFile(path)), secret) {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func TestKeysAreBackedUpPrivatelyAndErased(t *testing.T) {
	ctx, dir, saved := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "backup")
	n := must.Get(node.Open(ctx, node.Options{Repo: dir, Offline: true}))
	defer n.Close()
	key := must.Get(n.GenerateKey(ctx, "site", node.KeyOptions{Type: "rsa"}))
	secret := must.Get(n.ExportKey(ctx, "site", node.ExportOptions{}))
	var stream bytes.Buffer
	must.Do(n.Backup(ctx, &stream, nil))
	must.Get(must.Get(node.OpenBackup(saved)).Take(&stream))
	last := must.Get(n.PublishName(ctx, "bafkqaaa", node.PublishOptions{Key: "site", Sequence: 1000}))

	holders := append(filesHolding(dir, secret), filesHolding(saved, secret)...)
	if len(holders) < 2 {
		t.Fatalf("the key is only in %v", holders)
	}
	for _, path := range holders {
		if mode := must.Get(os.Stat(filepath.Dir(path))).Mode(); mode&0o077 != 0 && runtime.GOOS != "windows" {
			t.Errorf("%s is in a folder with mode %s", path, mode)
		}
	}
	must.Get(n.RemoveKey(ctx, "site"))
	if left := filesHolding(dir, secret); len(left) > 0 {
		t.Errorf("a removed key is still in %v", left)
	}

	restored := must.Get(node.Open(ctx, node.Options{Offline: true}))
	defer restored.Close()
	if res := must.Get(restored.Restore(ctx, []string{saved}, node.RestoreOptions{})); res.Keys != 1 {
		t.Errorf("restored %+v", res)
	}
	opened := must.Get(node.Open(ctx, node.Options{Repo: saved, Offline: true}))
	defer opened.Close()
	for _, n := range []*node.Node{restored, opened} {
		if r := must.Get(n.PublishName(ctx, "bafkqaaa", node.PublishOptions{Key: "site"})); r.Name != key.Name || r.Sequence <= last.Sequence {
			t.Errorf("after %d the backup published %+v", last.Sequence, r)
		}
	}
}

func TestANameCannotRevealAShare(t *testing.T) {
	n := online(t, node.Options{})
	root := addText(t, n, "private", node.AddOptions{Share: &node.ShareOptions{}})
	if _, err := n.PublishName(t.Context(), root.String(), node.PublishOptions{}); !errors.Is(err, node.ErrPrivate) {
		t.Errorf("got %v, want ErrPrivate", err)
	}
}
