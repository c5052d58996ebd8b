package codec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

func TestGitLinks(t *testing.T) {
	hash := func(letter string) string { return strings.Repeat(letter, 20) } // as a tree has it
	text := func(letter string) string { return strings.Repeat(letter, 40) } // as a commit has it
	for _, c := range []struct {
		name, data string
		want       []string // digests; nil means malformed
	}{
		{"blob", "blob 15\x00object " + text("a"), []string{}},
		{"tree", "tree 1\x00100644 a file\x00" + hash("a") + "40000 b\x00" + hash("\x00"), []string{hash("a"), hash("\x00")}},
		{"tree with another repository", "tree 1\x00160000 lib\x00" + hash("a") + "120000 link\x00" + hash("b"), []string{hash("b")}},
		{"commit", "commit 1\x00tree " + text("1") + "\nparent " + text("2") + "\nparent " + text("3") +
			"\nauthor A <a@example.org> 1 +0000\nmergetag object " + text("4") + "\n type commit\n\ntree of life\n",
			[]string{hash("\x11"), hash("\x22"), hash("\x33"), hash("\x44")}},
		{"tag", "tag 1\x00object " + text("5") + "\ntype tree\ntag v1\n\nobject lesson", []string{hash("\x55")}},
		{"truncated tree", "tree 1\x00100644 a\x00short", nil},
		{"commit of SHA-256", "commit 1\x00tree " + text("1") + text("1")[:24] + "\n", nil},
		{"something else", "note 1\x00", nil},
		{"nothing", "", nil},
	} {
		b, err := block.New([]byte(c.data), block.Prefix{Codec: cid.GitRaw, Hash: multihash.SHA1})
		if err != nil {
			t.Fatal(err)
		}
		links, err := codec.Links(b)
		if bad := (*codec.FormatError)(nil); c.want == nil != errors.As(err, &bad) {
			t.Errorf("%s: %v", c.name, err)
		}
		var got []string
		for _, l := range links {
			if l.Cid.Type() != cid.GitRaw {
				t.Errorf("%s: link to %s", c.name, l.Cid)
			}
			got = append(got, string(l.Cid.Hash()[2:]))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
}
