package wire_test

import (
	"bufio"
	"bytes"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

type framer interface{ Frame() []byte }

var editor = commit.Author{1, 2, 3, 4, 5}

func newsOfEditor() wire.News {
	b := must.Get(commit.Block(slices.Concat([]byte("before"), editor[:], []byte("after"))))
	id, _ := commit.IDOf(b.Cid())
	return wire.News{Heads: []crdt.Head{{ID: id, Signature: &commit.Signature{7}}}, Blocks: []block.Block{b}}
}

func shortFrames() []framer {
	edit, _ := wire.EditOf(newsOfEditor(), editor)
	return []framer{
		wire.Sources(nil), wire.Sources{{1}, {2}}, edit, wire.Hint{Tag: wire.Tag{1}, ID: commit.ID{2}}, wire.Check{3}, wire.Mismatch{4},
	}
}

func reader(data []byte) *bufio.Reader { return bufio.NewReader(bytes.NewReader(data)) }

func TestShortFramesRoundTrip(t *testing.T) {
	for _, want := range shortFrames() {
		feed := slices.Concat(wire.Receipt(), want.Frame())
		if got, err := wire.ReadFeed(reader(feed)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
		if _, err := wire.ReadNews(reader(feed)); err != io.EOF {
			t.Errorf("a reader of news does not skip %T: %v", want, err)
		}
	}
	if _, err := wire.ReadFeed(reader(make(wire.Sources, wire.SourcesMax+1).Frame())); err == nil {
		t.Error("too many sources are accepted")
	}
}

func TestEditStandsForItsNews(t *testing.T) {
	want := newsOfEditor()
	edit, ok := wire.EditOf(want, editor)
	if got, err := edit.News(editor); !ok || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if _, ok := wire.EditOf(want, commit.Author{9}); ok {
		t.Error("another author's commit has a short form")
	}
}

func FuzzShortFrames(f *testing.F) {
	for _, frame := range shortFrames() {
		f.Add(frame.Frame())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := wire.ReadFeed(reader(data))
		frame, isShort := got.(framer)
		if err != nil || !isShort {
			return
		}
		if again, err := wire.ReadFeed(reader(frame.Frame())); err != nil || !reflect.DeepEqual(again, got) {
			t.Errorf("%v is read again as %v, %v", got, again, err)
		}
	})
}
