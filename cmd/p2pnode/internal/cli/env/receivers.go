package env

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/control"
)

// receiptWait is how long a peer with all pieces may take for its receipt, before the user hears that it is missing.
const receiptWait = 10 * time.Second

// received is a downloader's progress with one share.
type received struct {
	Cid string `json:"cid"`
	control.Receiver
}

// A receiverWatch tells the sender what the downloaders of the shares do.
type receiverWatch struct {
	*Env
	live     bool
	known    map[received]*toldReceiver // by share and peer
	mayLeave map[string]bool            // by CID: the user was told that the downloaders need this node no longer
}

// A toldReceiver is what the user has heard of a downloader.
type toldReceiver struct {
	control.Receiver
	receiptDue time.Time // zero unless it has all pieces, and its receipt is awaited
}

func newReceiverWatch(a *Env, live bool) *receiverWatch {
	return &receiverWatch{Env: a, live: live, known: make(map[received]*toldReceiver), mayLeave: make(map[string]bool)}
}

// note prints a note in place of the progress line.
func (w *receiverWatch) note(format string, args ...any) {
	w.clear(w.live)
	w.Note(format, args...)
}

// tell reports the changes in a share's downloaders.
func (w *receiverWatch) tell(s control.Share, now time.Time) error {
	for _, r := range s.Receivers {
		key := received{s.Cid, control.Receiver{Peer: r.Peer}}
		if w.known[key] == nil {
			w.known[key] = new(toldReceiver)
		}
		told := w.known[key]
		if !w.JSON {
			w.tellReceiver(s, r, told, now)
		} else if r != told.Receiver {
			if err := w.Emit("progress", received{s.Cid, r}); err != nil {
				return err
			}
		}
		told.Receiver = r
	}

	busy := slices.ContainsFunc(s.Receivers, func(r control.Receiver) bool { return !r.Done() })
	if !busy || w.JSON || s.Out == w.mayLeave[s.Cid] {
		return nil
	}
	w.mayLeave[s.Cid] = s.Out
	if s.Out {
		w.note("the downloaders together have all of %s and can finish without this node", ShareName(s))
	} else {
		w.note("the downloaders of %s need this node again, since one with a copy has left; keep it running", ShareName(s))
	}
	return nil
}

func (w *receiverWatch) tellReceiver(s control.Share, r control.Receiver, told *toldReceiver, now time.Time) {
	switch {
	case !r.Done() || r.Written:
		told.receiptDue = time.Time{}
	case !told.Done():
		told.receiptDue = now.Add(receiptWait)
	}

	switch isNew := told.Peer == ""; {
	case r.WebHost && isNew:
		w.note("the link's host fetches %s for a browser; stay online until the receiver has it, since the link stops when this node leaves", ShareName(s))
	case r.WebHost: // its progress says nothing of the browser's
	case r.Written && !told.Written:
		w.note("%s has downloaded %s", shortPeer(r.Peer), ShareName(s))
	case isNew:
		w.note("%s fetches %s", shortPeer(r.Peer), ShareName(s))
	case !told.receiptDue.IsZero() && !now.Before(told.receiptDue):
		told.receiptDue = time.Time{}
		w.note("%s has received every piece of %s, but has not confirmed that it is saved; a pin and releases up to 0.6 never do",
			shortPeer(r.Peer), ShareName(s))
	}
}
