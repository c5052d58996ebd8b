package scan

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// The types of file systems that package unix lacks.
const (
	ntfsMagic       = 0x5346544e
	ntfs3Magic      = 0x7366746e
	virtualBoxMagic = 0x786f4256
	wslMagic        = 0x53464846
)

// hasModes reports whether the permissions of a path are its own, and not an option of its mount.
func hasModes(name string, info fs.FileInfo) bool {
	var volume unix.Statfs_t
	_ = unix.Statfs(name, &volume) // an unknown file system counts as one with modes
	device, _ := identityOf(info)
	return volumeHasModes(uint32(volume.Type), device, info.Mode().Perm())
}

func volumeHasModes(kind uint32, device uint64, mode fs.FileMode) bool {
	switch kind {
	case unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC, ntfsMagic, ntfs3Magic, virtualBoxMagic,
		unix.CIFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return false
	case unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC, wslMagic:
		// These pass on any disk. One on a block device is NTFS or exFAT, and a Windows host's files are executable for all,
		// and writable for all or none.
		return unix.Major(device) == 0 && mode != 0o777 && mode != 0o555
	}
	return true
}
