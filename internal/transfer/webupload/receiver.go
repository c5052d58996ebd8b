package webupload

import (
	"crypto/subtle"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
)

// textShownMax is how many bytes of a text an Event has. Its file has all.
const textShownMax = 4 << 10

// Options are the terms of a link. All fields are required.
type Options struct {
	Key      string // in lower case
	Expires  time.Time
	SizeMax  int64 // bytes of all files together
	FilesMax int
	// Report is called for each file that has arrived or was refused, from several goroutines.
	Report func(Event)
}

// An Event is the end of an upload.
type Event struct {
	Visitor string `json:"visitor"`
	Path    string `json:"path"` // below the folder; after an error, as the visitor has named it
	Size    int64  `json:"size"` // bytes
	Text    string `json:"text,omitempty"`
	Error   string `json:"error,omitempty"`
}

// A Receiver serves one link, and writes its uploads to an inbox.
type Receiver struct {
	http.Handler
	o     Options
	inbox *inbox.Inbox
	parts *parts
}

// NewReceiver continues with the uploads in the inbox's notes.
func NewReceiver(in *inbox.Inbox, o Options) (_ *Receiver, err error) {
	rc := &Receiver{o: o, inbox: in}
	rc.Handler = newHandler(rc.respond)
	rc.parts, err = openParts(in, o)
	return rc, err
}

func (rc *Receiver) respond(r request) answer {
	if subtle.ConstantTimeCompare([]byte(r.key), []byte(rc.o.Key)) != 1 || time.Now().After(rc.o.Expires) {
		return errGone
	}
	switch {
	case r.Method == http.MethodPut, r.Method == http.MethodDelete:
		return rc.respondToPiece(r)
	case r.path != "":
		return errMethod
	case r.Method == http.MethodPost:
		return rc.respondToForm(r)
	case r.Method == http.MethodGet, r.Method == http.MethodHead:
		return say(http.StatusOK, "This link takes up to %s until %s.",
			humanize.Bytes(uint64(rc.o.SizeMax)), rc.o.Expires.UTC().Format("2 January 2006, 15:04 UTC"))
	}
	return errMethod
}

func (rc *Receiver) respondToPiece(r request) answer {
	p, err := parsePiece(r)
	if err != nil {
		return explain(err)
	}
	if r.Method == http.MethodPut {
		return rc.take(r, p)
	}
	u, err := rc.parts.acquire(r, p)
	if err != nil {
		return explain(err)
	}
	rc.parts.discard(u)
	rc.parts.release(u)
	return say(http.StatusOK, "The upload is cancelled.")
}

// respondToForm goes on after a refused file, since a browser without scripts cannot send the others by themselves.
func (rc *Receiver) respondToForm(r request) answer {
	var t tally
	err := readForm(r, rc.o.SizeMax, func(p piece) error {
		a := rc.take(r, p)
		switch {
		case a.status == http.StatusCreated:
			t.arrived++
		case a == errStalled, a == errMalformed:
			return a
		case t.refused == rc.o.FilesMax:
			return errSkipped
		default:
			t.refuse(p.Path, a)
		}
		return nil
	})
	return t.answer(err)
}

// take stores a piece, and reports a refusal to the owner.
func (rc *Receiver) take(r request, p piece) answer {
	a, err := rc.store(r, p)
	if err != nil {
		a = explain(err)
		if a != errDisk && a != errMoved { // whose cause only the owner may read
			err = a
		}
		rc.o.Report(Event{Visitor: webpage.Visitor(r.Request), Path: p.shortPath(), Error: err.Error()})
	}
	return a
}

// store appends a piece, and delivers its file if that is then whole. After an error nothing of the file is left.
func (rc *Receiver) store(r request, p piece) (answer, error) {
	if err := inbox.CheckArrival(p.Path); err != nil {
		return answer{}, err
	}
	u, err := rc.parts.acquire(r, p)
	if err != nil {
		return answer{}, err
	}
	defer rc.parts.release(u)
	rc.parts.verify(u)

	arrived := answer{http.StatusCreated, "The file has arrived.", max(p.size, 0)}
	switch {
	case u.delivered: // the first answer was lost, or the file was chosen again
		return arrived, nil
	case p.offset != u.Received:
		return answer{http.StatusConflict, "Continue at another offset.", u.Received}, nil
	}

	err = rc.parts.write(u, p)
	switch {
	case errors.Is(err, errStalled) && p.resumable: // the part stays for the sender's next piece
		return errStalled, nil
	case err != nil:
		rc.parts.discard(u)
		return answer{}, err
	case u.Received < p.size:
		return answer{http.StatusAccepted, "Send the next piece.", u.Received}, nil
	}

	// The file is whole. If the sender has delivered the same one before, it gets no second copy.
	if !p.isText && rc.inbox.AcceptRepeat(p.Arrival) {
		rc.parts.discard(u)
		return arrived, nil
	}
	if err := rc.deliver(u, p); err != nil {
		rc.parts.discard(u)
		return answer{}, err
	}
	return arrived, nil
}

func (rc *Receiver) deliver(u *upload, p piece) (err error) {
	e := Event{Visitor: u.Visitor, Size: u.Received}
	if p.isText {
		e.Text = rc.readText(p.Part)
	}
	if e.Path, err = rc.inbox.Deliver(p.Arrival); err != nil {
		return err
	}
	rc.parts.finish(u)
	rc.o.Report(e)
	return nil
}

// readText returns the beginning of a part. Deliver reports one that cannot be read.
func (rc *Receiver) readText(part string) string {
	f, err := rc.inbox.OpenPart(part, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, textShownMax))
	return strings.ToValidUTF8(string(text), "")
}

// Sweep deletes the uploads that their senders have abandoned, and returns the progress of the others, by path.
func (rc *Receiver) Sweep() []Progress { return rc.parts.sweep() }
