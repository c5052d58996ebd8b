package outfile

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"strings"
)

const (
	// StagePrefix begins the name of a stage: a folder of files that wait for Adopt. It is not hidden, so that the
	// user finds what a failure leaves.
	StagePrefix = "p2pnode-unfinished-"
	// stageDigits follow it.
	stageDigits = 8
)

// StageName returns the same name for the same key.
func StageName(key string) string {
	sum := sha256.Sum256([]byte(key))
	return StagePrefix + hex.EncodeToString(sum[:])[:stageDigits]
}

// IsStage reports whether StageName may have returned name.
func IsStage(name string) bool {
	digits, ok := strings.CutPrefix(name, StagePrefix)
	return ok && len(digits) == stageDigits && strings.Trim(digits, "0123456789abcdef") == ""
}

// Adopt is CreateIn for a file that is written already: Commit moves it from one path in root to another. Its
// permissions can only be narrowed. Close leaves it where it is.
func Adopt(root *os.Root, from, to string, o Options) (*File, error) {
	f := &File{o: o, root: root, name: to, temp: from, adopted: true}
	err := f.findOld()
	if err != nil {
		return nil, err
	}
	if f.File, err = root.OpenFile(from, os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	return f, nil
}

// copyAcross commits an adopted file whose name is on another mount.
func (f *File) copyAcross() error {
	from, err := f.Written()
	if err != nil {
		return err
	}
	defer from.Close()
	dir, err := f.root.OpenRoot(filepath.Dir(f.name))
	if err != nil {
		return err
	}
	defer dir.Close()
	to, err := CreateIn(dir, filepath.Base(f.name), f.o)
	if err != nil {
		return err
	}
	defer to.Close()
	if _, err := io.Copy(to.File, from); err != nil {
		return err
	}
	err = to.Commit()
	f.perm = to.perm
	return err
}
