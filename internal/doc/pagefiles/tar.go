package pagefiles

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
)

// WriteTar writes files as a tar archive.
func WriteTar(w io.Writer, files Files) error {
	archive := tar.NewWriter(w)
	for f, err := range files {
		if err != nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Name: f.Path, Size: f.Size, Mode: 0o600}); err != nil {
			return err
		}
		if _, err := io.Copy(archive, f.Content); err != nil {
			return fmt.Errorf("copy %s: %w", f.Path, err)
		}
	}
	return archive.Close()
}

// ReadTar yields the files of a tar archive, and skips its folders and links. It reads r to the end, where a daemon's
// answer has its error.
func ReadTar(r io.Reader) Files {
	return filesOf(func(send func(File) error) error {
		archive := tar.NewReader(r)
		for {
			header, err := archive.Next()
			switch {
			case errors.Is(err, io.EOF):
				_, err = io.Copy(io.Discard, r)
				return err
			case errors.Is(err, tar.ErrHeader):
				return fmt.Errorf("%w: %w", ErrMalformed, err)
			case err != nil:
				return err
			case header.Typeflag != tar.TypeReg:
				continue
			}
			if err := send(File{path.Clean(header.Name), header.Size, archive}); err != nil {
				return err
			}
		}
	})
}
