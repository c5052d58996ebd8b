package mirror

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// The mirrors on one disk share the default limit of the trash, also across processes. Each notes the size of its trash
// in Options.TrashNotes, as "DISK BYTES". It may take the room that the others leave, and an equal part in any case.
// A mirror that has taken more gives way at its next scan.

const (
	// trashShare is the ratio of a volume's size to the default limit of all its trash.
	trashShare = 10
	// trashMaxUnknown is that limit in bytes on a volume that does not tell its size.
	trashMaxUnknown = 1 << 30

	trashNotePrefix = "trash-"
	// trashNotePeriod is how often an unchanged note is renewed. One that is older than trashTime has no running mirror.
	trashNotePeriod = 24 * time.Hour
)

// trashLimit returns the bytes that the trash may have now.
func (m *Mirror) trashLimit() int64 {
	if m.o.TrashMax > 0 {
		return m.o.TrashMax
	}
	_, volume := extract.SpaceAt(m.state)
	shared := cmp.Or(volume/trashShare, trashMaxUnknown)

	sharers, taken := int64(1), int64(0)
	for _, size := range m.otherTrashes() {
		sharers++
		taken += min(size, shared)
	}
	return max(shared/sharers, shared-taken)
}

// otherTrashes returns the sizes that the other mirrors on the disk have noted. It removes outdated notes.
func (m *Mirror) otherTrashes() (sizes []int64) {
	if m.o.TrashNotes == "" {
		return nil
	}
	ownNote, ownDisk := m.trashNote(), m.trashDisk()
	for _, name := range outdir.NamesIn(m.o.TrashNotes, 0) {
		note := filepath.Join(m.o.TrashNotes, name)
		if !strings.HasPrefix(name, trashNotePrefix) || note == ownNote {
			continue
		}
		if info, err := os.Lstat(note); err == nil && time.Since(info.ModTime()) > trashTime {
			_ = os.Remove(note) // the next call tries again
			continue
		}

		var disk string
		var size int64
		text, _ := os.ReadFile(note) // an illegible note counts for nothing
		if _, err := fmt.Sscanf(string(text), "%q %d\n", &disk, &size); err == nil && disk == ownDisk && size > 0 {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

// noteTrash tells the other mirrors the size of the trash. After a failure they take more than their part for a while.
func (m *Mirror) noteTrash() {
	if m.o.TrashNotes == "" {
		return
	}
	note := m.trashNote()
	if m.o.TrashMax > 0 || m.trashSize <= 0 {
		_ = os.Remove(note)
		return
	}

	text := fmt.Sprintf("%q %d\n", m.trashDisk(), m.trashSize)
	noted, _ := os.ReadFile(note)
	if info, err := os.Lstat(note); err == nil && string(noted) == text && time.Since(info.ModTime()) < trashNotePeriod {
		return
	}
	_ = os.MkdirAll(m.o.TrashNotes, 0o700)
	_ = os.WriteFile(note, []byte(text), 0o600)
}

func (m *Mirror) trashNote() string {
	sum := sha256.Sum256([]byte(m.state))
	return filepath.Join(m.o.TrashNotes, fmt.Sprintf("%s%x", trashNotePrefix, sum[:10]))
}

// trashDisk identifies the volume of the trash: by its device or, on Windows, its drive.
func (m *Mirror) trashDisk() string {
	info, err := os.Stat(m.state)
	if err != nil {
		return ""
	}
	return fmt.Sprint(strings.ToUpper(filepath.VolumeName(m.state)), outdir.DeviceOf(info))
}
