//go:build !windows

package repo

import (
	"io/fs"
	"os"
	"syscall"
)

// modesKept tells whether the file system keeps Unix permissions.
const modesKept = true

// chownToOwner makes what root has written in somebody else's repo that one's, who could not open
// it any more. What root may not change stays as it is: then the error of the next one who
// opens the repo names it.
func chownToOwner(dir string) {
	if os.Geteuid() != 0 {
		return
	}
	root, err := os.OpenRoot(dir) // a link that leads outside is not followed
	if err != nil {
		return
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return
	}
	_ = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		// A file with another name may be root's in some other place.
		if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 && (d.IsDir() || st.Nlink == 1) {
			_ = root.Lchown(name, int(owner.Uid), int(owner.Gid))
		}
		return nil
	})
}

// RestrictFolder is for Windows: here each file has a private mode.
func RestrictFolder(string) {}
