package extract

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// newHistory returns an Options.History for one sender and folder.
func newHistory() func(string) *History {
	h := new(History)
	return func(string) *History { return h }
}

func eachWay(t *testing.T, f func(t *testing.T, d download, out string)) {
	for _, way := range ways() {
		t.Run(way, func(t *testing.T) { f(t, download{way: way}, t.TempDir()) })
	}
}

func TestOnlyUnchangedDeliveriesAreReplaced(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		o := Options{History: newHistory()}
		transfertest.Put(out, "equal", "1")
		must.Get(d.run(t, transfertest.TreeOf("clean=1 edited=1 emptied=1 equal=1 moved=7 overwritten=1 empty="), out, o))
		must.Get(d.run(t, transfertest.TreeOf("clean=1 equal=1"), out, o))

		transfertest.Put(out, "edited", "X")
		transfertest.Put(out, "emptied", "")
		transfertest.Put(out, "own", "Y")
		transfertest.Put(out, "own"+oldTag, "Z")
		must.Do(os.Rename(filepath.Join(out, "moved"), filepath.Join(out, "overwritten")))
		const next = "clean=2 edited=2 emptied=2 empty=2 equal=2 overwritten=2 own=2"
		done := must.Get(d.run(t, transfertest.TreeOf(next), out, o))

		want := transfertest.TreeOf(next + " edited.p2pnode-old=X emptied.p2pnode-old= equal.p2pnode-old=1 overwritten.p2pnode-old=7" +
			" own.p2pnode-old=Z own.p2pnode-old-2=Y")
		wantContent(t, out, want)
		if done.Replaced != 2 || len(done.Moved) != 5 {
			t.Errorf("%+v", done)
		}
		if done := must.Get(d.run(t, transfertest.TreeOf("edited=3 own=3"), out, o)); done.Replaced != 2 {
			t.Errorf("the files that took their places are not the sender's: %+v", done)
		}
	})
}

func TestLargeDeliveries(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		d.layout.Chunk = 256 << 10
		o := Options{History: newHistory()}
		version := func(seed byte) map[string][]byte {
			return map[string][]byte{"a": transfertest.Noise(seed, RereadSizeMax+1), "b": transfertest.Noise(seed+1, RereadSizeMax+1)}
		}
		must.Get(d.run(t, version(1), out, o))
		must.Get(d.run(t, version(1), out, o))
		transfertest.Begin(out)
		transfertest.Put(out, "b", string(transfertest.Noise(9, RereadSizeMax+1)))
		if done := must.Get(d.run(t, version(3), out, o)); done.Replaced != 1 || fmt.Sprint(done.Moved) != "[{b b.p2pnode-old}]" {
			t.Errorf("%+v", done)
		}
	})
}

// The leave to replace a file ends with the attempt that had it.
func TestResumeInheritsNoConsent(t *testing.T) {
	killed := func() error { return transfertest.ErrKilled }
	eachWay(t, func(t *testing.T, d download, out string) {
		ann := Options{Sender: "ann", History: newHistory()}
		must.Get(d.run(t, transfertest.TreeOf("anns=1"), out, ann))
		transfertest.Put(out, "own", "X")
		ann.Fault = killed
		for _, o := range []Options{ann, {Existing: Replace, Began: transfertest.Begin(out), Fault: killed}} {
			if _, err := d.run(t, transfertest.TreeOf("anns=2 own=2"), out, o); !errors.Is(err, transfertest.ErrKilled) {
				t.Fatal(err)
			}
		}
		must.Get(d.run(t, transfertest.TreeOf("anns=2 own=2"), out, Options{Sender: "bob"}))
		wantContent(t, out, transfertest.TreeOf("anns=2 own=2 anns.p2pnode-old=1 own.p2pnode-old=X"))
	})
}

func TestSingleFileInAFolder(t *testing.T) {
	out := t.TempDir()
	name := transfertest.Put(out, "base", "X")
	o := Options{Name: "base", Named: true, History: newHistory()}
	for _, text := range []string{"1", "2"} {
		must.Get(FromTar(out, archiveOf(t, entry{name: ".", text: text}), o))
	}
	wantContent(t, out, transfertest.TreeOf("base=2 base.p2pnode-old=X"))

	transfertest.Put(out, "base", "Y")
	o.Began = transfertest.Begin(out)
	must.Get(FromTar(name, archiveOf(t, entry{name: ".", text: "3"}), o))
	wantContent(t, out, transfertest.TreeOf("base=3 base.p2pnode-old=X"))
}

func TestHistoryWithoutPaths(t *testing.T) {
	out, history := t.TempDir(), newHistory()
	d, o := download{way: "in place"}, Options{History: history}
	must.Get(d.run(t, transfertest.TreeOf("a=1 b=2 c=3"), out, o))
	history(out).Paths, history(out).Pathless = nil, true
	transfertest.Put(out, "b", "X")
	must.Get(d.run(t, transfertest.TreeOf("a=4 b=5 c=3"), out, o))
	must.Get(d.run(t, transfertest.TreeOf("a=4 b=5 c=6"), out, o))
	wantContent(t, out, transfertest.TreeOf("a=4 b=5 c=6 b.p2pnode-old=X"))
}
