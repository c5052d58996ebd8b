package archive

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/unixfs"
)

// listTree has one entry of each listed type, with the content "abc", and then returns end.
type listTree struct {
	strings.Reader
	types []unixfs.Type
	end   error
}

func (t *listTree) Next() (*unixfs.Entry, error) {
	if len(t.types) == 0 {
		return nil, t.end
	}
	e := &unixfs.Entry{Path: t.types[0].String(), Link: unixfs.Link{Type: t.types[0], Size: 3}}
	t.types = t.types[1:]
	t.Reset("abc")
	return e, nil
}

func TestOnlyACompleteTarHasItsEndMarker(t *testing.T) {
	for end, want := range map[error]error{io.EOF: nil, io.ErrClosedPipe: io.ErrClosedPipe} {
		var out bytes.Buffer
		tree := &listTree{types: []unixfs.Type{unixfs.TypeFile, unixfs.TypeSymlink}, end: end}
		root := &unixfs.Entry{Link: unixfs.Link{Type: unixfs.TypeDir}}
		err := WriteTar(&out, tree, root, func(e Entry, h *tar.Header) error {
			h.Mode = int64(e.UsualMode())
			return nil
		})
		if marked := bytes.HasSuffix(out.Bytes(), make([]byte, 1024)); err != want || marked != (want == nil) {
			t.Errorf("after %v: error %v, end marker %v", end, err, marked)
		}
		got, r := "", tar.NewReader(&out)
		for h, err := r.Next(); err == nil; h, err = r.Next() {
			content, _ := io.ReadAll(r)
			got += fmt.Sprintf("%s,%o,%s,%s;", h.Name, h.Mode, content, h.Linkname)
		}
		if got != ".,755,,;file,644,abc,;symlink,644,,abc;" {
			t.Errorf("after %v: entries %s", end, got)
		}
	}
}
