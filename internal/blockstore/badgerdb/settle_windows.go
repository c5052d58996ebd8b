package badgerdb

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Values that VirtualQuery reports for a map of a file or of shared memory.
const (
	memMapped = 0x40000
	memCommit = 0x1000
)

// newSettler returns one, because badger's msync does nothing here.
func newSettler() *settler { return &settler{flush: flushViews, sync: syncFile} }

// flushViews flushes all writable memory maps of this process. Badger does not expose its own, and flushing the
// others is harmless.
func flushViews() error {
	var m windows.MemoryBasicInformation
	for at := uintptr(0); windows.VirtualQuery(at, &m, unsafe.Sizeof(m)) == nil && m.RegionSize > 0; at = m.BaseAddress + m.RegionSize {
		if !isWritableView(&m) {
			continue
		}
		err := syscall.FlushViewOfFile(m.BaseAddress, m.RegionSize)
		if err == nil {
			continue
		}
		var again windows.MemoryBasicInformation
		if windows.VirtualQuery(m.BaseAddress, &again, unsafe.Sizeof(again)) == nil && isWritableView(&again) {
			return os.NewSyscallError("FlushViewOfFile", err)
		} // else it was a log that badger has just removed
	}
	return nil
}

func isWritableView(m *windows.MemoryBasicInformation) bool {
	return m.Type == memMapped && m.State == memCommit && m.Protect&windows.PAGE_READWRITE != 0
}

// syncFile is FlushFileBuffers, for which a file must be open for writing.
func syncFile(name string) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // all of it is in a newer table
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
