package webupload

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
)

// noteSuffix ends the name of an upload's note, which says how many bytes of its part were synced. After a crash the
// upload continues at that length. The note outlasts the part, so a delivered file still counts towards the limits.
const noteSuffix = ".length"

const (
	// idleMax is how long an interrupted upload waits for its sender.
	idleMax = time.Hour
	// writeSize is how many bytes go to the disk at once.
	writeSize = 128 << 10
)

// Progress is the state of an unfinished upload.
type Progress struct {
	Visitor  string `json:"visitor"`
	Path     string `json:"path"`
	Size     int64  `json:"size"`     // bytes; -1 if unknown
	Received int64  `json:"received"` // bytes
}

// An upload is changed only by the request that holds it, which may therefore read it without the lock.
type upload struct {
	Progress
	name      string
	delivered bool
	used      time.Time

	interrupt func()        // of its holder; nil without one
	released  chan struct{} // closed when the holder leaves
}

// parts keeps the uploads of a link within its limits.
type parts struct {
	o     Options
	inbox *inbox.Inbox

	mu      sync.Mutex         // guards the following fields, and the uploads
	uploads map[string]*upload // by name, with the delivered ones
	size    int64              // bytes of all
}

func openParts(in *inbox.Inbox, o Options) (*parts, error) {
	s := &parts{o: o, inbox: in, uploads: make(map[string]*upload)}
	entries, err := fs.ReadDir(in.Notes.FS(), ".")
	for _, e := range entries {
		name, isNote := strings.CutSuffix(e.Name(), noteSuffix)
		if !isNote {
			continue
		}

		note, _ := in.Notes.ReadFile(e.Name())
		_, unfinished := in.PartSize(name)
		u := &upload{name: name, delivered: !unfinished, used: time.Now()}
		u.Received, _ = strconv.ParseInt(string(note), 10, 64) // a lost note costs only a new start
		s.uploads[name] = u
		s.size += u.Received
	}
	return s, err
}

// acquire makes a request the holder of a piece's upload, until release. It interrupts an earlier holder, whose
// connection has probably died without a sign.
func (s *parts) acquire(r request, p piece) (*upload, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Another request may take the upload, or discard it, while this one waits without the lock.
	u := s.uploads[p.Part]
	for u != nil && u.interrupt != nil {
		u.interrupt()
		released := u.released
		s.mu.Unlock()
		<-released
		s.mu.Lock()
		u = s.uploads[p.Part]
	}

	if u == nil && len(s.uploads) >= s.o.FilesMax {
		return nil, say(http.StatusRequestEntityTooLarge, "This link takes no more files: its limit is %d.", s.o.FilesMax)
	}
	if u == nil {
		u = &upload{name: p.Part}
		s.uploads[u.name] = u
	}

	u.Visitor = webpage.Visitor(r.Request)
	u.Path = p.shortPath()
	u.Size = p.size
	u.interrupt = r.body.interrupt
	u.released = make(chan struct{})
	return u, nil
}

func (s *parts) release(u *upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.interrupt = nil
	u.used = time.Now()
	close(u.released)
}

func (s *parts) finish(u *upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.delivered = true
}

// verify brings a held upload in line with the folder. The upload starts anew if the user has removed its part or its
// delivered file.
func (s *parts) verify(u *upload) {
	size, unfinished := s.inbox.PartSize(u.name)
	delivered := !unfinished && s.inbox.Holds(u.name)

	s.mu.Lock()
	defer s.mu.Unlock()
	u.delivered = delivered
	if !delivered && size < u.Received {
		s.size -= u.Received
		u.Received = 0
	}
}

// discard deletes a held upload, unless it was delivered. A note that resists goes with the inbox.
func (s *parts) discard(u *upload) {
	if u.delivered {
		return
	}
	_ = s.inbox.Notes.Remove(u.name + noteSuffix)
	s.inbox.RemovePart(u.name)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.size -= u.Received
	delete(s.uploads, u.name)
}

// write appends a piece to a held upload. The bytes that came before errStalled are kept too.
func (s *parts) write(u *upload, p piece) error {
	if err := s.grow(u, 0); err != nil {
		return err
	}
	if p.isQuestion {
		return nil
	}

	flag := 0
	if u.Received == 0 { // a part that the user has deleted must not come back as zeros
		flag = os.O_CREATE | os.O_TRUNC
		if err := s.writeNote(u); err != nil { // so that sweep finds the part after a crash
			return err
		}
	}
	f, err := s.inbox.OpenPart(u.name, flag)
	if err != nil {
		return err
	}
	defer f.Close() // settle reports any failure to write

	buffer := bufio.NewWriterSize(appender{s, u, f}, writeSize)
	_, unread := buffer.ReadFrom(p.content)
	if err := buffer.Flush(); err != nil {
		return err
	}
	if err := s.settle(u, f); err != nil {
		return err
	}
	if err := s.writeNote(u); err != nil {
		return err
	}
	return unread
}

// settle makes the bytes of a written file durable as an upload's part. If the user has moved or emptied the folder
// during the request, the open file still has them, and they are copied back.
func (s *parts) settle(u *upload, written *os.File) error {
	part, err := s.inbox.OpenPart(u.name, os.O_CREATE)
	if err != nil {
		return err
	}
	defer part.Close() // Sync reports any failure to write

	info, err := part.Stat()
	if err != nil {
		return err
	}
	writtenInfo, err := written.Stat()
	if err != nil {
		return err
	}
	if os.SameFile(info, writtenInfo) {
		return outfile.Sync(written)
	}

	if !s.inbox.HasRoom(u.Received) {
		return errFull
	}
	if _, err := io.CopyN(part, written, u.Received); err != nil { // from its start, since WriteAt has not moved the offset
		return err
	}
	return outfile.Sync(part)
}

// writeNote overwrites in place, since a crash between truncating and writing would lose the whole upload.
func (s *parts) writeNote(u *upload) error {
	f, err := s.inbox.Notes.OpenFile(u.name+noteSuffix, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%019d", u.Received)
	return errors.Join(err, f.Close())
}

// grow adds size bytes to an upload's count, if they and the announced rest of the file fit. An announced size reserves
// no space, since it costs a stranger nothing.
func (s *parts) grow(u *upload, size int64) error {
	need := max(size, u.Size-u.Received)
	hasRoom := s.inbox.HasRoom(need)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case u.Size != unknownSize && u.Received+size > u.Size:
		return errMalformed
	case need > s.o.SizeMax-s.size:
		return say(http.StatusRequestEntityTooLarge, "This link takes no more than %s in all.", humanize.Bytes(uint64(s.o.SizeMax)))
	case !hasRoom:
		return errFull
	}
	u.Received += size
	s.size += size
	return nil
}

type appender struct {
	parts  *parts
	upload *upload
	file   *os.File
}

func (a appender) Write(p []byte) (int, error) {
	offset := a.upload.Received
	if err := a.parts.grow(a.upload, int64(len(p))); err != nil {
		return 0, err
	}
	return a.file.WriteAt(p, offset)
}

// sweep discards the abandoned uploads, and returns the progress of the other unfinished ones.
func (s *parts) sweep() (unfinished []Progress) {
	var abandoned []*upload
	s.mu.Lock()
	for _, u := range s.uploads {
		switch {
		case u.delivered:
		case u.interrupt == nil && time.Since(u.used) > idleMax:
			// Become its holder, so that no request takes it while it is discarded without the lock.
			u.interrupt = func() {}
			u.released = make(chan struct{})
			abandoned = append(abandoned, u)
		case u.Path != "": // after a crash, the path is known only when its sender returns
			unfinished = append(unfinished, u.Progress)
		}
	}
	s.mu.Unlock()

	for _, u := range abandoned {
		s.discard(u)
		s.release(u)
	}
	slices.SortFunc(unfinished, func(a, b Progress) int { return cmp.Compare(a.Path, b.Path) })
	return unfinished
}
