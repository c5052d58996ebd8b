package control_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// splitCAR returns a file of several blocks as two archives that both name its root.
func splitCAR(t *testing.T) (root unixfs.Link, first, second []byte) {
	n := newNode(t)
	root, err := n.Add(t.Context(), io.LimitReader(rand.NewChaCha8([32]byte{}), 3<<20), node.AddOptions{})
	var car bytes.Buffer
	if err := errors.Join(err, n.ExportCAR(t.Context(), unixfs.Path{Root: root.Cid}, &car)); err != nil {
		t.Fatal(err)
	}
	all := car.Bytes()
	after := func(at int) int {
		size, width := binary.Uvarint(all[at:])
		return at + width + int(size)
	}
	header := after(0)
	middle := after(after(header))
	return root, all[:middle], append(all[:header:header], all[middle:]...)
}

type opener = func() (io.ReadCloser, error)

func archiveOf(parts ...io.Reader) opener {
	return func() (io.ReadCloser, error) { return io.NopCloser(io.MultiReader(parts...)), nil }
}

// pause is an empty reader that runs a function.
type pause func()

func (p pause) Read([]byte) (int, error) { p(); return 0, io.EOF }

// A collection between the parts takes none of them, and a bad archive among them fails alone.
func TestImportInParts(t *testing.T) {
	root, first, second := splitCAR(t)
	n := newNode(t)
	c := control.Local(control.New(n, control.Options{}))
	defer c.Close()
	collect := pause(func() {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		for { // until the first part has been stored
			res, err := n.GC(ctx, node.GCOptions{})
			if err != nil || res.Removed > 0 {
				t.Errorf("collection between the parts: %+v, %v", res, err)
			}
			if err != nil || res.Kept+res.Removed > 0 {
				return
			}
		}
	})
	half := len(second) * 3 / 4
	results := c.ImportCARs(t.Context(), []opener{
		archiveOf(bytes.NewReader(first)),
		archiveOf(strings.NewReader("no archive")),
		func() (io.ReadCloser, error) { return nil, os.ErrNotExist },
		archiveOf(bytes.NewReader(second[:half]), collect, bytes.NewReader(second[half:])),
	})
	for _, r := range []control.ImportResult{results[0], results[3]} {
		if r.Err != nil || r.Pinned != 1 || r.Roots.Roots[0] != root.Cid.String() {
			t.Errorf("good part: %+v", r)
		}
	}
	if codeOf(results[1].Err) != control.CodeCorrupt || results[2].Err != os.ErrNotExist {
		t.Errorf("bad parts: %v; %v", results[1].Err, results[2].Err)
	}
	if res, err := n.GC(t.Context(), node.GCOptions{}); err != nil || res.Removed != 0 || res.Kept != 4 {
		t.Errorf("collection afterwards: %+v, %v", res, err)
	}
}

func TestImportWithAPartMissing(t *testing.T) {
	_, first, _ := splitCAR(t)
	for _, r := range newClient(t).ImportCARs(t.Context(), []opener{archiveOf(bytes.NewReader(first)), archiveOf(bytes.NewReader(first))}) {
		if codeOf(r.Err) != control.CodeCorrupt || r.Pinned != 0 {
			t.Errorf("%+v", r)
		}
	}
}
