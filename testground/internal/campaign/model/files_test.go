//go:build campaign

package model

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// copyFolder copies a repo. Badger's files are large and nearly empty, so holes stay holes.
func copyFolder(from, to string) error {
	buf, zeros := make([]byte, 256<<10), make([]byte, 256<<10)
	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		return copySparse(filepath.Join(from, name), filepath.Join(to, name), buf, zeros)
	})
}

func copySparse(from, to string, buf, zeros []byte) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for offset := int64(0); ; {
		n, err := in.Read(buf)
		if err == io.EOF {
			return out.Truncate(offset)
		}
		if err == nil && !bytes.Equal(buf[:n], zeros[:n]) {
			_, err = out.WriteAt(buf[:n], offset)
		}
		if err != nil {
			return err
		}
		offset += int64(n)
	}
}

// flipBit damages every copy of data in the segments of a repo, and returns their number. Like real
// decay it leaves the time of modification alone.
func flipBit(repo string, data []byte) (copies int, err error) {
	segments, err := fs.Glob(os.DirFS(repo), "blocks/segments/*.car")
	if err != nil {
		return 0, err
	}
	for _, name := range segments {
		n, err := flipBitIn(filepath.Join(repo, name), data)
		if err != nil {
			return 0, err
		}
		copies += n
	}
	return copies, nil
}

func flipBitIn(path string, data []byte) (copies int, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, statErr := f.Stat()
	all, err := io.ReadAll(f)
	if err := errors.Join(statErr, err); err != nil {
		return 0, err
	}
	for i := bytes.Index(all, data); i >= 0; i = bytes.Index(all, data) {
		at := i + len(data)/2
		all[at] ^= 1
		if _, err := f.WriteAt(all[at:at+1], int64(at)); err != nil {
			return 0, err
		}
		copies++
	}
	return copies, os.Chtimes(path, info.ModTime(), info.ModTime())
}

// compress writes path.gz, and returns its name.
func compress(path string) (string, error) {
	plain, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	_, err = z.Write(plain)
	return path + ".gz", errors.Join(err, z.Close(), os.WriteFile(path+".gz", packed.Bytes(), 0o600))
}
