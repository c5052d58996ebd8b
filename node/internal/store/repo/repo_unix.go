//go:build !windows

package repo

import (
	"io/fs"
	"os"
	"syscall"
)

// modesKept is true if the system keeps Unix permissions.
const modesKept = true

// chownToOwner hands the files that root has written in another user's repo to that user, who could not
// open the repo otherwise. A file that root may not change stays as it is, and the error of the next Open
// names it.
func chownToOwner(dir string) {
	if os.Geteuid() != 0 {
		return
	}
	info, err := os.Stat(dir)
	if err != nil {
		return
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return
	}

	chownBelow(dir, owner)
	for _, f := range folders() {
		if isLink(f.in(dir)) {
			chownBelow(f.in(dir), owner)
		}
	}
}

// chownBelow gives root's files below dir to the owner of dir. The user chooses where a link leads, so a folder that is
// not that user's already stays as it is.
func chownBelow(dir string, owner *syscall.Stat_t) {
	root, err := os.OpenRoot(dir) // a link below it that leads outside is not followed
	if err != nil {
		return
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return
	}
	if st, ok := info.Sys().(*syscall.Stat_t); !ok || st.Uid != owner.Uid {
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
		// A file with a second hard link may be one of root's own files elsewhere.
		if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 && (d.IsDir() || st.Nlink == 1) {
			_ = root.Lchown(name, int(owner.Uid), int(owner.Gid))
		}
		return nil
	})
}

// RestrictFolder is for Windows: here each file has a private mode.
func RestrictFolder(string) {}
