package runner

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// The files of a journal.
const (
	logFile      = "log.txt"
	timelineFile = "perfetto.json"

	// journalMax limits each of them, in bytes. A browser cannot open a much larger trace.
	journalMax = 1 << 30
)

// journal is the witness that writes a run's log and timeline into a folder, as they happen.
type journal struct {
	dir       string
	temporary bool

	mu       sync.Mutex // guards the following, and keeps lines whole
	lines    *cappedFile
	timeline *cappedFile // nil without -trace
}

// openJournal replaces the journal in a folder. Without a folder it makes a temporary one.
func openJournal(dir string, trace bool) (j *journal, err error) {
	j = &journal{dir: dir, temporary: dir == ""}
	if j.temporary {
		j.dir, err = os.MkdirTemp("", "testground-run-")
	} else {
		err = os.MkdirAll(dir, 0o777)
	}
	if err != nil {
		return nil, fmt.Errorf("keep the run's log: %w", err)
	}

	j.removeFiles()
	j.lines, err = createCapped(filepath.Join(j.dir, logFile))
	if err != nil {
		return nil, err
	}
	if !trace {
		return j, nil
	}
	j.timeline, err = createCapped(filepath.Join(j.dir, timelineFile))
	if err != nil {
		return nil, errors.Join(err, j.lines.close(""))
	}
	j.timeline.out.WriteString("[")
	return j, nil
}

func (j *journal) log(line []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines.add("", line)
	j.lines.out.Flush() // for a reader who follows the file; close reports an error
}

func (j *journal) mark(event []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case j.timeline == nil:
	case j.timeline.size == 0:
		j.timeline.add("", event)
	default:
		j.timeline.add(",", event)
	}
}

// close ends the log with the run's outcome. An error means that a file is incomplete.
func (j *journal) close(outcome string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.lines.close(outcome)
	if j.timeline != nil {
		err = errors.Join(err, j.timeline.close("]"))
	}
	return err
}

// discard removes the files, and the folder if it has no others.
func (j *journal) discard() {
	j.removeFiles()
	os.Remove(j.dir)
}

func (j *journal) removeFiles() {
	os.Remove(filepath.Join(j.dir, logFile)) // they need not exist
	os.Remove(filepath.Join(j.dir, timelineFile))
}

// journalIn returns the names of a journal's files in a folder, each of which is "" if it is not there.
func journalIn(dir string) (log, timeline string) {
	find := func(name string) string {
		name = filepath.Join(dir, name)
		if _, err := os.Stat(name); err != nil {
			return ""
		}
		return name
	}
	return find(logFile), find(timelineFile)
}

// cappedFile takes lines up to journalMax bytes.
type cappedFile struct {
	file *os.File
	out  *bufio.Writer // keeps its first error
	size int64         // with the lines that did not fit
}

func createCapped(name string) (*cappedFile, error) {
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	return &cappedFile{file: f, out: bufio.NewWriter(f)}, nil
}

func (f *cappedFile) add(prefix string, line []byte) {
	f.size += int64(len(prefix) + len(line) + 1)
	if f.size <= journalMax {
		fmt.Fprintf(f.out, "%s%s\n", prefix, line)
	}
}

// close adds a last line, even to a full file.
func (f *cappedFile) close(last string) error {
	fmt.Fprintln(f.out, last)
	err := errors.Join(f.out.Flush(), f.file.Close())
	if err == nil && f.size > journalMax {
		return fmt.Errorf("write %s: it has only the first %d of %d bytes; record fewer peers, or a shorter run", f.file.Name(), journalMax, f.size)
	}
	return err
}
