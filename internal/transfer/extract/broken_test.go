package extract

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// broken is an archive that fails after its headers, and in the content of each file.
type broken struct {
	headers []*tar.Header
	err     error
}

func (b *broken) Read([]byte) (int, error) { return 0, b.err }

func (b *broken) Next() (*tar.Header, error) {
	if len(b.headers) == 0 {
		return nil, b.err
	}
	h := b.headers[0]
	b.headers = b.headers[1:]
	return h, nil
}

func TestBrokenArchiveIsNoEnd(t *testing.T) {
	root := &tar.Header{Name: ".", Typeflag: tar.TypeDir}
	for _, cause := range []error{io.ErrUnexpectedEOF, fmt.Errorf("download: %w", io.EOF)} {
		for _, headers := range [][]*tar.Header{
			{root},
			{root, {Name: "small", Typeflag: tar.TypeReg, Size: 1}},
			{root, {Name: "large", Typeflag: tar.TypeReg, Size: outfile.DirectSizeMin}},
		} {
			out := filepath.Join(t.TempDir(), "out")
			if _, err := extract(&broken{headers, cause}, out, false); !errors.Is(err, cause) || len(delivered(t, out)) > 0 {
				t.Errorf("%v in %s: wrote %v, %v", cause, headers[len(headers)-1].Name, transfertest.Files(t, out), err)
			}
		}
	}
}
