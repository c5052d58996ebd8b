package watch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// readSize holds about 2,000 events, in bytes.
	readSize = 64 << 10

	// IN_CLOSE_WRITE is the only event of a program that has written through mmap.
	writeEvents = unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE_WRITE
	nameEvents  = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO | unix.IN_DELETE_SELF | unix.IN_MOVE_SELF
)

// inotify is an instance of inotify(7). It is used directly, since the kernel has one watch for each inode, and
// fsnotify reports its events under only one of the inode's paths.
type inotify struct {
	fd   int
	file *os.File // of fd, so that closing ends a read
	buf  []byte
}

func openInotify() (*inotify, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	switch {
	case errors.Is(err, unix.EMFILE) && hasFreeDescriptor():
		return nil, errors.New("the system has too few watchers; raise the sysctl fs.inotify.max_user_instances")
	case errors.Is(err, unix.EMFILE):
		return nil, errors.New("the process has too many open files; raise its limit with ulimit -n or LimitNOFILE")
	case err != nil:
		return nil, fmt.Errorf("start inotify: %w", err)
	}
	return &inotify{fd: fd, file: os.NewFile(uintptr(fd), "inotify"), buf: make([]byte, readSize)}, nil
}

// hasFreeDescriptor tells the two meanings of EMFILE apart.
func hasFreeDescriptor() bool {
	fd, err := unix.Open("/", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err == nil {
		_ = unix.Close(fd) // nothing was written
	}
	return !errors.Is(err, unix.EMFILE)
}

func (in *inotify) close() { _ = in.file.Close() } // nothing was written

// add returns the same ID for all paths of an inode.
func (in *inotify) add(path string) (watchID, error) {
	id, err := unix.InotifyAddWatch(in.fd, path, writeEvents|nameEvents|unix.IN_DONT_FOLLOW|unix.IN_EXCL_UNLINK)
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.ENOMEM) {
		return 0, errTooFewWatches
	}
	return watchID(id), err
}

func (in *inotify) remove(id watchID) {
	_, _ = unix.InotifyRmWatch(in.fd, uint32(id)) // the kernel may have removed it
}

// read waits for events, and reports whether more of them are probably waiting.
func (in *inotify) read() (events []event, hasMore bool, _ error) {
	size, err := in.file.Read(in.buf)
	if err != nil {
		return nil, false, err
	}

	// Each event is four 32-bit words (watch, mask, cookie, size of the name), and the name with trailing NULs.
	for rest := in.buf[:size]; len(rest) >= unix.SizeofInotifyEvent; {
		mask := binary.NativeEndian.Uint32(rest[4:])
		end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
		e := event{
			watch: watchID(binary.NativeEndian.Uint32(rest)),
			name:  string(bytes.TrimRight(rest[unix.SizeofInotifyEvent:end], "\x00")),
			isDir: mask&unix.IN_ISDIR != 0,
		}
		switch {
		case mask&unix.IN_Q_OVERFLOW != 0:
			e.kind = overflowed
		case mask&(nameEvents|unix.IN_UNMOUNT|unix.IN_IGNORED) != 0:
			e.kind = replaced
		}
		events = append(events, e)
		rest = rest[end:]
	}
	return events, size > len(in.buf)/2, nil
}
