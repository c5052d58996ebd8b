package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// A hostile entry is exit 7 with a short message, also when the daemon meets it after its answer
// has begun and must report it in a trailer.
func TestHostileEntriesAreNoLostDaemon(t *testing.T) {
	newBlock := func(data []byte, format uint64) block.Block {
		b, err := block.New(data, block.Prefix{Codec: format})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	leaf := newBlock([]byte("x"), cid.Raw)
	node := func(n codec.Node) block.Block { return newBlock(n.Encode(), cid.DagProtobuf) }
	long := strings.Repeat("n", 300_000)
	for what, c := range map[string]struct {
		entry block.Block
		names []string
	}{
		"long, with a slash": {leaf, []string{"a/" + long}},
		"long":               {leaf, []string{long}},
		"long, twice":        {leaf, []string{long, long}},
		"long when quoted":   {leaf, []string{"/" + strings.Repeat("\x01", 1_900_000)}},
		"DEL":                {leaf, []string{"\x7f/"}},
		"no UTF-8":           {leaf, []string{"\xff\r\n/"}},
		"link with a NUL":    {node(codec.Node{Type: codec.TypeSymlink, Data: []byte("a\x00b")}), []string{"link"}},
		"endless link":       {node(codec.Node{Type: codec.TypeSymlink, Data: []byte(long)}), []string{"link"}},
	} {
		t.Run(what, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv(env.RepoVar, filepath.Join(dir, "repo"))
			sub := directory(t, c.entry, c.names...)
			root := directory(t, sub, "sub")
			archiveCAR(t, filepath.Join(dir, "bad.car"), root, sub, c.entry)
			code, _, stderr := program("car", "import", filepath.Join(dir, "bad.car"))
			if code == 0 {
				code, _, stderr = program("get", root.Cid().String(), "-o", filepath.Join(dir, "out"))
			}
			if code != 7 || len(stderr) > 4000 {
				t.Errorf("get: exit %d in %d bytes: %.200s", code, len(stderr), stderr)
			}
			if code, _, stderr := program("ls", sub.Cid().String()); code == 8 || len(stderr) > 4000 {
				t.Errorf("ls: exit %d in %d bytes: %.200s", code, len(stderr), stderr)
			}
		})
	}
}

// The name of an entry that is missing reaches the trailer unquoted.
func TestMissingEntryIsNoLostDaemon(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(env.RepoVar, filepath.Join(dir, "repo"))
	missing, err := block.New([]byte("x"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	folder := directory(t, missing, "a\x7fb")
	archiveCAR(t, filepath.Join(dir, "part.car"), directory(t, missing), folder)
	program("car", "import", filepath.Join(dir, "part.car"))
	if code, _, stderr := program("get", folder.Cid().String(), "-o", filepath.Join(dir, "out")); code != 5 {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
