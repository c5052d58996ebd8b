package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/testground/internal/det"
)

// Prepared builds this program with the patched runtime if exact is set, and keeps it aside, so that
// edits to the source during the runs do not change it. Call remove after the last.
func (c CLI) Prepared(ctx context.Context, exact bool) (with CLI, remove func(), err error) {
	remove = func() {}
	if !exact || c.exact != "" {
		return c, remove, nil
	}
	if c.source.dir == "" {
		return c, remove, errors.New("-det: the program's source is not on this machine, and it must be built again; start it with go run")
	}
	built, err := det.Build(ctx, c.source.dir)
	if err != nil {
		return c, remove, fmt.Errorf("-det: %w", err)
	}
	dir, err := os.MkdirTemp("", "testground-*")
	if err == nil {
		c.exact, remove = filepath.Join(dir, filepath.Base(built)), func() { os.RemoveAll(dir) }
		err = copyFile(c.exact, built)
	}
	if err != nil {
		return c, remove, fmt.Errorf("-det: copy the executable: %w", err)
	}
	return c, remove, nil
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return cmp.Or(err, out.Close())
}
