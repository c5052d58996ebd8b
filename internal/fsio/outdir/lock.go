package outdir

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
)

// LockName is the file by which a private folder is locked on Windows, for as long as its holder has it open for writing.
const LockName = "journal"

// StartPrivate is Start for a folder that one process uses at a time, which it locks until Close.
//
// In a folder like /tmp another user may have taken its name, so it must be a real folder with the owner that this
// process gives to new files. On a stick or a network share, that need not be its user.
func (c *Cursor) StartPrivate(path string) error {
	if err := c.Start(path); err != nil {
		return err
	}

	top, probe := c.Top(), rand.Text()
	named, err := os.Lstat(path)
	mine := err == nil && os.SameFile(named, top.Info) && !isHeld(top)
	if mine && ownerOf(named) != os.Geteuid() {
		// The volume may give all files one owner. A new file shows which.
		_ = top.WriteFile(probe, nil, 0o600) // Lstat reports a failure
		made, err := top.Lstat(probe)
		mine = err == nil && top.Remove(probe) == nil && ownerOf(made) == ownerOf(named)
	}
	if !mine {
		c.Close()
		return fmt.Errorf("open %s: another get or another user has it", path)
	}

	if named.Mode().Perm() != 0o700 {
		_ = top.Chmod(".", named.Mode()&fs.ModeSetgid|0o700) // undoes a chmod -R, if the volume has modes
	}
	return nil
}
