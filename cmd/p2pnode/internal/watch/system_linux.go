package watch

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const mountsPath = "/proc/self/mountinfo"

// isRemote reports whether a folder may change without this kernel's knowledge.
func isRemote(dir string) bool {
	const lustre, gpfs, gfs2, vboxsf = 0x0bd00bd0, 0x47504653, 0x01161970, 0x786f4256
	var volume unix.Statfs_t
	_ = unix.Statfs(dir, &volume) // the scan reports a failure
	switch uint32(volume.Type) {
	case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC,
		unix.V9FS_MAGIC, unix.CEPH_SUPER_MAGIC, unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC, unix.CODA_SUPER_MAGIC,
		unix.OCFS2_SUPER_MAGIC, lustre, gpfs, gfs2, vboxsf:
		return true
	}
	return false
}

// A mountTable notices mounts and unmounts. It is no os.File, since the runtime's poller would consume its events.
type mountTable struct{ fd int }

func openMountTable() mountTable {
	fd, _ := unix.Open(mountsPath, unix.O_RDONLY|unix.O_CLOEXEC, 0) // poll ignores -1, which leaves the safety scan
	return mountTable{fd}
}

func (m *mountTable) close() {
	_ = unix.Close(m.fd) // nothing was written
	m.fd = -1
}

// changed reports whether any mount has changed since the last call.
func (m *mountTable) changed() bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(m.fd), Events: unix.POLLPRI}}, 0)
	return ready > 0
}

// below returns a text that describes the mounts below a folder.
func (*mountTable) below(dir string) (mounts string) {
	text, _ := os.ReadFile(mountsPath)
	escaped := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace(dir)
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, " "+escaped) {
			mounts += line
		}
	}
	return mounts
}
