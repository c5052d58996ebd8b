package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A reader that fails, however much its error resembles an end, leaves no pin.
func TestBrokenReaderPinsNothing(t *testing.T) {
	ctx, n, source := t.Context(), offline(t), offline(t)
	var car bytes.Buffer
	must.Do(source.ExportCAR(ctx, unixfs.Path{Root: addText(t, source, "text", node.AddOptions{})}, &car))
	for _, cause := range []error{io.ErrUnexpectedEOF, fmt.Errorf("download: %w", io.EOF)} {
		broken := func() io.Reader { return io.MultiReader(bytes.NewReader(car.Bytes()), iotest.ErrReader(cause)) }
		if _, err := n.Add(ctx, broken(), node.AddOptions{}); err == nil {
			t.Errorf("%v: Add succeeds", cause)
		}
		if _, err := n.ImportCAR(ctx, broken()); err == nil {
			t.Errorf("%v: ImportCAR succeeds", cause)
		}
		a := n.NewAdd(node.AddOptions{})
		_, _ = a.File(ctx, "", broken(), 0, time.Time{})
		if root, err := a.Commit(ctx, nil); err == nil {
			t.Errorf("%v: Commit after a failed root returns %+v", cause, root)
		}
	}
	if pins := countPins(t, n); pins != 0 {
		t.Errorf("%d pins", pins)
	}
}

// gatedStore is a store whose writes wait until open is closed.
type gatedStore struct {
	*blockstore.Mem
	open chan struct{}
}

func (s gatedStore) Put(ctx context.Context, blocks ...block.Block) error {
	<-s.open
	return s.Mem.Put(ctx, blocks...)
}

// Each file of an add may have a context of its own: one that times out is left out, and one that
// is cancelled after File has returned costs no block.
func TestContextForEachFile(t *testing.T) {
	store := gatedStore{blockstore.NewMem(), make(chan struct{})}
	n := must.Get(node.Open(t.Context(), node.Options{Offline: true, Store: store}))
	defer n.Close()
	a := n.NewAdd(node.AddOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	_, err := a.File(ctx, "stalled", blockedStream{func() {}, t.Context().Done()}, 0, time.Time{})
	if cancel(); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("stalled reader: %v", err)
	}
	ctx, cancel = context.WithCancel(t.Context())
	must.Get(a.File(ctx, "large", bytes.NewReader(make([]byte, 9<<20)), 0, time.Time{})) // more than a batch
	cancel()
	close(store.open)
	root, err := a.Commit(t.Context(), nil)
	if err == nil {
		_, err = unixfs.Fetch(t.Context(), n.Local(), root.Cid, unixfs.FetchOptions{})
	}
	if err != nil {
		t.Error(err)
	}
}

func TestShareOptionsAreCopied(t *testing.T) {
	n, o := offline(t), node.ShareOptions{Name: "private"}
	a := n.NewAdd(node.AddOptions{Share: &o})
	o = node.ShareOptions{Name: "next", Public: true}
	must.Get(a.Commit(t.Context(), nil))
	for s, err := range n.Shares(t.Context()) {
		if err != nil || s.Name != "private" || s.Public {
			t.Errorf("%+v, %v", s, err)
		}
	}
}

// A program may wipe its key once the node is open.
func TestOptionsAreCopied(t *testing.T) {
	key := randomBytes(1, 32)
	a, b := online(t, node.Options{PSK: bytes.Clone(key)}), online(t, node.Options{PSK: key})
	clear(key)
	ctx, cancel := context.WithTimeout(t.Context(), hangTime)
	defer cancel()
	if err := b.Connect(ctx, a.Addrs()[0]); err != nil {
		t.Error(err)
	}
}

func pinName(t *testing.T, n *node.Node, root cid.Cid) string {
	for p, err := range n.Pins(t.Context()) {
		if must.Get(p, err).Cid == root {
			return p.Name
		}
	}
	return "no pin"
}

func TestPinningAgainKeepsTheName(t *testing.T) {
	ctx := t.Context()
	export := func(n *node.Node, p unixfs.Path) *bytes.Buffer {
		var car bytes.Buffer
		return must.Get(&car, n.ExportCAR(ctx, p, &car))
	}
	for way, again := range map[string]func(*node.Node, unixfs.Path) error{
		"Add": func(n *node.Node, _ unixfs.Path) error {
			return second(n.Add(ctx, strings.NewReader("text"), node.AddOptions{}))
		},
		"Pin":       func(n *node.Node, p unixfs.Path) error { return second(n.Pin(ctx, p, "", nil)) },
		"ImportCAR": func(n *node.Node, p unixfs.Path) error { return second(n.ImportCAR(ctx, export(n, p))) },
		"UpdatePin": func(n *node.Node, p unixfs.Path) error {
			return second(n.UpdatePin(ctx, addText(t, n, "unnamed", node.AddOptions{}), p, nil))
		},
		"Restore": func(n *node.Node, p unixfs.Path) error {
			file := filepath.Join(t.TempDir(), "a.car")
			must.Do(os.WriteFile(file, export(n, p).Bytes(), 0o600))
			return second(n.Restore(ctx, []string{file}, node.RestoreOptions{}))
		},
	} {
		for _, name := range []string{"tax 2025", ""} {
			n := offline(t)
			p := unixfs.Path{Root: addText(t, n, "text", node.AddOptions{Name: name})}
			if err := again(n, p); err != nil || pinName(t, n, p.Root) != name {
				t.Errorf("%s: the name %q became %q; error %v", way, name, pinName(t, n, p.Root), err)
			}
			if must.Get(n.Pin(ctx, p, "other", nil)); pinName(t, n, p.Root) != "other" {
				t.Errorf("a new name gives %q", pinName(t, n, p.Root))
			}
		}
	}
}

// A pin reports progress only when it is slow, which none in TestContracts is.
func TestCloseFromPinProgress(t *testing.T) {
	store := &stallingStore{Mem: blockstore.NewMem()}
	n := must.Get(node.Open(t.Context(), node.Options{Offline: true, Store: store}))
	path := unixfs.Path{Root: addText(t, n, "text", node.AddOptions{})}
	store.stalls.Store(true)
	end := start(t, "Pin", func() outcome {
		return outcome{err: second(n.Pin(t.Context(), path, "", func(node.PinProgress) { n.Close() }))}
	})
	if err := end().err; !errors.Is(err, node.ErrClosed) {
		t.Errorf("got %v, want ErrClosed", err)
	}
}

func TestAddRefusesLongNameBeforeReading(t *testing.T) {
	n, long := offline(t), strings.Repeat("n", 256)
	for what, o := range map[string]node.AddOptions{"pin": {Name: long}, "share": {Share: &node.ShareOptions{Name: long}}} {
		content := strings.NewReader("hello")
		if _, err := n.Add(t.Context(), content, o); err == nil || !strings.Contains(err.Error(), "limit of 255") || content.Len() == 0 {
			t.Errorf("%s: %v, with %d bytes unread", what, err, content.Len())
		}
	}
	if _, err := n.Add(t.Context(), strings.NewReader("hello"), node.AddOptions{Name: long[1:]}); err != nil {
		t.Error(err)
	}
}
