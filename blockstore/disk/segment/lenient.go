package segment

import "io"

const (
	// sectorSize is the unit in which disks fail, in bytes.
	sectorSize = 4096
	// failuresMax is how many unreadable sectors a file may have. Each can cost seconds, and more
	// mean a disk that is gone rather than decayed.
	failuresMax = 4096
)

// Lenient reads a file that may have unreadable sectors, and returns zeros for them. No section with
// such bytes hashes to its CID, so Scan finds the good ones around them.
type Lenient struct {
	File   io.ReaderAt
	Failed []Span // that were replaced by zeros
}

// ReadAt implements io.ReaderAt.
func (l *Lenient) ReadAt(p []byte, off int64) (int, error) {
	done, err := l.File.ReadAt(p, off)
	if err == nil || err == io.EOF {
		return done, err
	}
	for done < len(p) {
		at := off + int64(done)
		sector := p[done:min(len(p), done+int(sectorSize-at%sectorSize))]
		if n, err := l.File.ReadAt(sector, at); n < len(sector) {
			if err == io.EOF || len(l.Failed) == failuresMax {
				return done + n, err
			}
			clear(sector)
			l.Failed = append(l.Failed, Span{at, at + int64(len(sector))})
		}
		done += len(sector)
	}
	return done, nil
}
