package manual

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// snippet is the README's Go code, except that its node is offline.
func snippet(ctx context.Context, dir string, file io.Reader, out io.Writer) error {
	n, err := node.Open(ctx, node.Options{Repo: dir, Offline: true})
	if err != nil {
		return err
	}
	defer n.Close()
	root, err := n.Add(ctx, file, node.AddOptions{Name: "holiday"}) // durable when it returns
	if err != nil {
		return err
	}
	f, err := n.OpenFile(ctx, unixfs.Path{Root: root.Cid}) // an io.ReadSeekCloser, local or from peers
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(out, io.ReadSeekCloser(f))
	return err
}

func TestReadmeSnippet(t *testing.T) {
	source := strings.NewReplacer("\n\t", "\n", ", Offline: true", "").Replace(read(t, "testground/manual/snippet_test.go"))
	if got := blocks(read(t, "README.md"), "go"); len(got) != 1 || !strings.Contains(source, got[0]) {
		t.Errorf("the README's Go code is not an excerpt of snippet: %q", got)
	}
	var out strings.Builder
	if err := snippet(t.Context(), t.TempDir(), strings.NewReader("hello"), &out); err != nil || out.String() != "hello" {
		t.Errorf("read %q back: %v", &out, err)
	}
}
