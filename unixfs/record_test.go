package unixfs_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// encoders write {"name": "x", "image": A, "more": {"list": [1, {"a": []}, B]}}.
func encoders() map[uint64]func(a, b cid.Cid) string {
	link := func(c cid.Cid) string {
		return "\xd8\x2a\x58" + string([]byte{byte(c.ByteLen() + 1), 0}) + c.KeyString()
	}
	return map[uint64]func(a, b cid.Cid) string{
		cid.DagCBOR: func(a, b cid.Cid) string {
			return "\xa3\x64name\x61x\x65image" + link(a) + "\x64more\xa1\x64list\x83\x01\xa1\x61a\x80" + link(b)
		},
		cid.DagJSON: func(a, b cid.Cid) string {
			return fmt.Sprintf(`{"name":"x", "im\u0061ge" : {"/":"%s"},"more":{"list":[1,{"a":[]} , { "/": "%s" }]}}`, a, b)
		},
	}
}

func TestPathThroughRecords(t *testing.T) {
	for code, encode := range encoders() {
		ctx, m := t.Context(), newMemory()
		put := func(code uint64, data string) cid.Cid {
			b := must.Get(block.New([]byte(data), block.Prefix{Codec: code}))
			m.m[b.Cid()] = b
			return b.Cid()
		}
		dirOf := func(name string, c cid.Cid) cid.Cid {
			n := codec.Node{Type: codec.TypeDir, Links: []codec.Link{{Name: name, Cid: c}}}
			return put(cid.DagProtobuf, string(n.Encode()))
		}
		file := put(cid.Raw, "miaow")
		dir := dirOf("cat.txt", file)
		inner := put(code, encode(dir, file))
		root := put(code, encode(dirOf("record", inner), inner))
		path := func(s string) unixfs.Path { return unixfs.Path{Root: root, Segments: strings.Split(s, "/")} }

		for s, want := range map[string]cid.Cid{
			"image/record": inner, "more/list/2": inner, "more/list/2/image": dir,
			"image/record/image/cat.txt": file, "more/list/2/more/list/2": file,
		} {
			if got, err := unixfs.Follow(ctx, m, path(s)); err != nil || got != want {
				t.Errorf("codec %#x: Follow(%s) = %v, %v; want %v", code, s, got, err, want)
			}
		}
		l, err := unixfs.Resolve(ctx, m, path("more/list/2/more/list/2"))
		if err != nil || l.Type != unixfs.TypeFile || l.Size != 5 || l.Name != "2" {
			t.Errorf("codec %#x: Resolve = %+v, %v", code, l, err)
		}
		for s, name := range map[string]string{
			"nothing/x": "nothing", "name": "name", "name/x": "x", "more": "more", "more/list/3": "3",
			"more/list/-1": "-1", "more/list/a": "a", "more/list/1/a/0": "0", "more/list/2/image/dog.txt": "dog.txt",
		} {
			_, err := unixfs.Follow(ctx, m, path(s))
			if no, ok := errors.AsType[*unixfs.NoLinkError](err); !ok || no.Name != name || !strings.HasSuffix(no.Path, "/"+name) {
				t.Errorf("codec %#x: Follow(%s): %v; want no link named %q", code, s, err, name)
			}
		}
		root = put(code, encode(dir, file)[:20])
		if _, err := unixfs.Follow(ctx, m, path("image")); !errors.As(err, new(*codec.FormatError)) {
			t.Errorf("codec %#x: truncated record: %v", code, err)
		}
	}
}
