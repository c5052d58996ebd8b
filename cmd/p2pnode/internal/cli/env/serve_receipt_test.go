package env

import (
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
)

// A poll is the state of a share with one receiver, and a part of the note that it must cause, or "".
type poll struct {
	here         int
	written, out bool
	after        time.Duration
	note         string
}

func wantNotes(t *testing.T, polls ...poll) {
	t.Helper()
	var said strings.Builder
	w, now := newReceiverWatch(&Env{Stderr: &said}, false), time.Now()
	for i, p := range polls {
		said.Reset()
		now = now.Add(p.after)
		r := control.Receiver{Peer: "peer", Pieces: 2, PiecesHere: p.here, Written: p.written}
		if err := w.tell(control.Share{Name: "film", Out: p.out, Receivers: []control.Receiver{r}}, now); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(said.String(), p.note) || strings.Count(said.String(), "\n") != min(len(p.note), 1) {
			t.Errorf("poll %d says %q, want %q", i, &said, p.note)
		}
	}
}

func TestHasDownloadedNeedsAReceipt(t *testing.T) {
	wantNotes(t, poll{note: "fetches"}, poll{here: 2}, poll{here: 2, after: receiptWait, note: "has not confirmed"},
		poll{here: 2, after: time.Hour}, poll{here: 2, written: true, note: "has downloaded film"}, poll{here: 2, written: true})
}

func TestLeaveToGoIsTakenBack(t *testing.T) {
	wantNotes(t, poll{note: "fetches"}, poll{out: true, note: "can finish without"}, poll{out: true}, poll{note: "need this node again"},
		poll{}, poll{out: true, note: "can finish without"}, poll{here: 2, written: true, note: "has downloaded"})
}
