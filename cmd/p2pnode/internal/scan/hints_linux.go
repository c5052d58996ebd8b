package scan

import "golang.org/x/sys/unix"

const (
	// hintFoldersMax is half of a user's inotify watches on old kernels. Further folders are only polled.
	hintFoldersMax = 4096
	// hintReadsMax bounds one Take, since a busy folder refills the queue.
	hintReadsMax = 256

	hintEvents = unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE
)

// Hints tell when an early scan may pay. They miss changes, as on a network mount, so they never replace polling.
// A nil *Hints gives none.
//
// They use inotify alone: the portable libraries open every watched file on macOS, and lock watched folders on Windows.
type Hints struct {
	fd      int
	watches int // ever made
}

// OpenHints returns nil if the system gives no hints.
func OpenHints() *Hints {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil
	}
	return &Hints{fd: fd}
}

// watch may be repeated for a folder.
func (h *Hints) watch(dir string) {
	if h != nil && h.watches < hintFoldersMax {
		number, _ := unix.InotifyAddWatch(h.fd, dir, hintEvents|unix.IN_ONLYDIR) // a failure only delays changes
		h.watches = max(h.watches, number)
	}
}

// Take reports whether a scanned folder has changed since the last call or scan.
func (h *Hints) Take() (changed bool) {
	var events [4096]byte
	for i := 0; h != nil && i < hintReadsMax; i++ {
		if n, _ := unix.Read(h.fd, events[:]); n <= 0 {
			break
		}
		changed = true
	}
	return changed
}

// Close removes the watches. It may be repeated.
func (h *Hints) Close() {
	if h != nil {
		_ = unix.Close(h.fd) // nothing was written
		h.fd = -1
	}
}
