package control_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
)

// An upload whose source ends early leaves no pin, whatever its error is.
func TestCutOffUploadIsNotPinned(t *testing.T) {
	n := newNode(t)
	c := control.Local(control.New(n, control.Options{}))
	half := io.MultiReader(strings.NewReader(strings.Repeat("x", 3<<20)), failing{io.ErrUnexpectedEOF})
	if _, err := c.AddFile(t.Context(), half, control.AddOptions{}); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a file: %v", err)
	}
	short := func(*tar.Writer) error { return io.EOF } // as io.CopyN reports a short source
	if _, err := c.AddTree(t.Context(), short, control.AddOptions{}, nil); !errors.Is(err, io.EOF) {
		t.Errorf("a tree: %v", err)
	}
	if err := c.Close(); err != nil { // waits for the handlers
		t.Fatal(err)
	}
	for p := range n.Pins(t.Context()) {
		t.Errorf("pinned %s", p.Cid)
	}
}

// A tar that is cut off is refused, also between two entries and in a request that ends properly.
func TestCutOffTarIsRefused(t *testing.T) {
	server := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer server.Close()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range []string{"a", strings.Repeat("b", 200)} { // the second has an extended header
		err := w.WriteHeader(&tar.Header{Name: name, Size: 5})
		if _, failed := io.WriteString(w, "hello"); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for size := 0; size <= archive.Len(); size += 256 {
		resp, err := server.Client().Post(server.URL+"/api/v1/add", "application/x-tar", bytes.NewReader(archive.Bytes()[:size]))
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if added := bytes.Contains(text, []byte(`"type":"result"`)); err != nil || added != (size == archive.Len()) {
			t.Errorf("%d of %d bytes: %s, %v", size, archive.Len(), text, err)
		}
	}
}
