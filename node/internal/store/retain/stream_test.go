package retain

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// streamed is a file that has one leaf for each letter.
type streamed struct {
	t      *testing.T
	k      *Collector
	root   cid.Cid
	leaves map[rune]cid.Cid
}

func newStreamed(t *testing.T, letters string) streamed {
	f := streamed{t: t, k: New(Options{Store: blockstore.NewMem()}), leaves: make(map[rune]cid.Cid)}
	var content []byte
	for _, letter := range []byte(letters) {
		content = append(content, bytes.Repeat([]byte{letter}, 1<<20)...)
	}
	f.root = must.Get(build.File(t.Context(), f.k.store, bytes.NewReader(content), build.Options{})).Cid
	for i, l := range must.Get(codec.Links(must.Get(f.k.store.Get(t.Context(), f.root)))) {
		f.leaves[rune(letters[i])] = l.Cid
	}
	return f
}

func (f streamed) read(letters string, o StreamOptions) *Stream {
	r := f.k.store.Stream(f.root, o)
	r.Pass(f.root)
	for _, letter := range letters {
		r.Pass(f.leaves[letter])
	}
	return r
}

// expectKept compares the leaves that an eviction would keep.
func (f streamed) expectKept(why collection, want string) {
	f.t.Helper()
	held, _ := f.k.store.begin(why)
	defer f.k.store.end()
	marked := must.Get(f.k.markForEviction(f.t.Context(), why, held))
	for letter, c := range f.leaves {
		if marked.Has(c) != strings.ContainsRune(want, letter) {
			f.t.Errorf("leaf %c is kept: %v, want only %q", letter, marked.Has(c), want)
		}
	}
	if marked.Has(f.root) != (want != "") {
		f.t.Errorf("the root is kept: %v", marked.Has(f.root))
	}
}

func TestStreamHoldsWhatLiesAhead(t *testing.T) {
	f := newStreamed(t, "abcdb")
	fast := f.read("abc", StreamOptions{})
	f.expectKept(forRoom, "db") // b comes again
	f.expectKept(forShare, "db")
	if res := must.Get(f.k.GC(t.Context(), false)); res.Removed != 0 {
		t.Errorf("gc has removed %d blocks of an open file", res.Removed)
	}

	slow := f.read("a", StreamOptions{})
	f.expectKept(forRoom, "bcd")
	slow.Close()

	drop := f.k.store.Hold(f.root)
	f.expectKept(forRoom, "abcd")
	drop()

	fast.Rewind()
	f.expectKept(forRoom, "abcd")
	fast.Close()
	f.expectKept(forRoom, "")
}

func TestCacheYieldsOnlyToEviction(t *testing.T) {
	f := newStreamed(t, "abc")
	cache := f.read("", StreamOptions{Cache: true})
	f.expectKept(forRoom, "-") // only the root
	if res := must.Get(f.k.GC(t.Context(), false)); res.Removed != 0 {
		t.Errorf("gc has removed %d blocks of a mount", res.Removed)
	}
	cache.Close()

	// The readers of a mount begin so often that every eviction meets some.
	for why, want := range map[collection]int{forRoom: 0, ofAll: 1} {
		f.k.store.begin(why)
		f.read("", StreamOptions{Cache: true}).Close()
		if held := f.k.store.newlyHeld(); len(held) != want {
			t.Errorf("collection %d must mark %v", why, held)
		}
		f.k.store.end()
	}
}

func TestOwnDownloadYieldsOnlyToFullStorage(t *testing.T) {
	f := newStreamed(t, "abc")
	downloads := &fixedSet{kind: "download", roots: []Root{{Cid: f.root, Partial: true}}}
	f.k.Add(downloads)

	other := f.read("ab", StreamOptions{})
	f.expectKept(forRoom, "abc")
	other.Close()

	own := f.read("ab", StreamOptions{Download: downloads.Kind()})
	f.expectKept(forShare, "abc")
	f.expectKept(forRoom, "c")
	own.Close()
	f.expectKept(forRoom, "abc")
}
