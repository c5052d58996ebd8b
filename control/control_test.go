package control_test

import (
	"archive/tar"
	"errors"
	"io"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// hello is the CID of "hello\n".
const hello = "bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am"

func newNode(t *testing.T) *node.Node {
	t.Helper()
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func newClient(t *testing.T) *control.Client {
	t.Helper()
	c := control.Local(control.New(newNode(t), control.Options{}))
	t.Cleanup(func() { c.Close() })
	return c
}

func codeOf(err error) control.Code {
	var e *control.Error
	if !errors.As(err, &e) {
		return control.CodeOK
	}
	return e.Code
}

func TestAddAndReadBack(t *testing.T) {
	c, ctx := newClient(t), t.Context()
	root, err := c.AddFile(ctx, strings.NewReader("hello\n"), control.AddOptions{Name: "greeting"})
	if err != nil || root.Cid != hello {
		t.Fatalf("add: %v, %v", root, err)
	}
	d, err := c.Cat(ctx, control.Ref{Ref: hello}, 1, 3, "")
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	text, err := io.ReadAll(d)
	if err != nil || string(text) != "ell" || d.Size != 3 {
		t.Fatalf("cat: %q of %d, %v", text, d.Size, err)
	}
	var pins []string
	for p, err := range c.Pins(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		pins = append(pins, p.Name)
	}
	if len(pins) != 1 || pins[0] != "greeting" {
		t.Fatalf("pins: %v", pins)
	}
}

func TestTreeThereAndBack(t *testing.T) {
	c, ctx := newClient(t), t.Context()
	want := map[string]string{"a": "1", "sub/b": strings.Repeat("x", 3<<20), "sub/c": ""}
	pack := func(w *tar.Writer) error {
		for _, name := range []string{"a", "sub/b", "sub/c"} {
			if err := w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Size: int64(len(want[name]))}); err != nil {
				return err
			}
			if _, err := io.WriteString(w, want[name]); err != nil {
				return err
			}
		}
		return nil
	}
	names := map[string]bool{}
	root, err := c.AddTree(ctx, pack, control.AddOptions{}, func(it control.Item) { names[it.Name] = true })
	if err != nil {
		t.Fatal(err)
	}
	if len(names) != 4 || !names["sub"] || !names["sub/b"] {
		t.Fatalf("items: %v", names)
	}
	tree, err := c.Get(ctx, control.Ref{Ref: root.Cid}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	for {
		h, err := tree.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(tree)
		if err != nil || h.Typeflag == tar.TypeReg && string(text) != want[h.Name] {
			t.Fatalf("%s: %d bytes, %v", h.Name, len(text), err)
		}
		delete(want, h.Name)
	}
	if len(want) > 0 {
		t.Fatalf("missing: %v", want)
	}
}

// The class of an error is the same on both sides of the socket.
func TestErrorsKeepTheirClass(t *testing.T) {
	c, ctx := newClient(t), t.Context()
	_, catErr := c.Cat(ctx, control.Ref{Ref: hello}, 0, -1, "")
	_, refErr := c.Get(ctx, control.Ref{Ref: "nonsense"}, "")
	_, pinErr := c.Unpin(ctx, hello)
	_, addErr := c.AddFile(ctx, strings.NewReader("x"), control.AddOptions{Profile: "v9"})
	_, carErr := c.ImportCAR(ctx, strings.NewReader("no archive"))
	for _, test := range []struct {
		what string
		err  error
		code control.Code
	}{
		{"missing content", catErr, control.CodeNotFound},
		{"bad reference", refErr, control.CodeUsage},
		{"no pin", pinErr, control.CodeNotFound},
		{"unknown profile", addErr, control.CodeUsage},
		{"bad archive", carErr, control.CodeCorrupt},
		{"offline", c.Provide(ctx, hello), control.CodeUnreachable},
		{"no daemon to stop", c.Stop(ctx), control.CodeUnreachable},
	} {
		if got := codeOf(test.err); got != test.code {
			t.Errorf("%s: code %d, want %d: %v", test.what, got, test.code, test.err)
		}
	}
	if !errors.Is(catErr, block.ErrNotFound) {
		t.Errorf("%v is not block.ErrNotFound", catErr)
	}
}

// TestLimits: they are changed on a node that has a network, and refused where they make
// no sense.
func TestLimits(t *testing.T) {
	ctx := t.Context()
	if _, err := newClient(t).Limits(ctx); codeOf(err) != control.CodeUnreachable {
		t.Errorf("offline: %v", err)
	}
	n, err := node.Open(ctx, node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Limits: node.Limits{UpBytesPerSec: 1e6}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	c := control.Local(control.New(n, control.Options{}))
	t.Cleanup(func() { c.Close() })
	if l, err := c.Limits(ctx); err != nil || l != (node.Limits{UpBytesPerSec: 1e6}) {
		t.Errorf("limits: %+v, %v", l, err)
	}
	want := node.Limits{DownBytesPerSec: 2e6}
	if l, err := c.SetLimits(ctx, want); err != nil || l != want {
		t.Errorf("set limits: %+v, %v", l, err)
	}
	for _, l := range []node.Limits{{UpBytesPerSec: node.LimitMin - 1}, {DownBytesPerSec: -1}} {
		if _, err := c.SetLimits(ctx, l); codeOf(err) != control.CodeUsage {
			t.Errorf("set limits %+v: %v", l, err)
		}
	}
	st, err := c.Status(ctx)
	if err != nil || st.Limits != want {
		t.Errorf("status: %+v, %v", st.Limits, err)
	}
}
