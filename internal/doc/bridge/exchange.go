package bridge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
)

// textsMax bounds the texts that an editor follows.
const textsMax = 256

// An exchange asks for the changes since the version on a page, after at most one action. Positions refer to Base.
type exchange struct {
	Seq   uint64 // counts the editor's exchanges from 1
	Again bool   // it was sent before, and the answer was lost
	Base  string // "" if the page has no version
	Texts []struct {
		Path  []string
		Shown *quill.Delta // the page's content, if it is not that of Base
	}
	WantValue bool // even if it has not changed

	Action    string      // "type", "edit", "undo", "redo", or "" for none
	Text      int         // of "type"
	Delta     quill.Delta // of "type"
	NewGroup  bool        // of "type"
	Name      string      // of "edit"
	Args      json.RawMessage
	Selection *selection      // the user's, before the action
	State     json.RawMessage // if not nil, it is shown to the members, with the selection
}

// A receipt remembers an editor's last exchange.
type receipt struct {
	mu     sync.Mutex // held during an exchange, since its repetition may arrive on another connection meanwhile
	seq    uint64     // 0 if none is known
	acted  bool       // it had an action, and these are its results:
	answer *answer
	err    error
}

func (r *receipt) lastSeq() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seq
}

func (s *Server) exchange(ctx context.Context, id string, args json.RawMessage) (*answer, error) {
	e, err := s.editor(id)
	if err != nil {
		return nil, err
	}
	var q exchange
	if err := json.Unmarshal(args, &q); err != nil {
		return nil, fmt.Errorf("read edit: %w", err)
	}

	r := e.receipt
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Seq == r.seq && r.acted {
		return r.answer, r.err
	}
	if q.Seq < r.seq {
		return nil, fmt.Errorf("read edit %d: edit %d has followed it", q.Seq, r.seq)
	}

	// A broken connection must not end an edit halfway, or the receipt could not say whether it was stored.
	doubtful := q.Again && r.seq == 0
	a, err := e.exchange(context.WithoutCancel(ctx), q, doubtful)
	r.seq, r.acted, r.answer, r.err = q.Seq, false, nil, nil
	if errors.Is(err, errLost) {
		r.seq = 0
	} else if q.Action != "" {
		r.acted, r.answer, r.err = true, a, err
	}
	return a, err
}

// exchange makes an exchange. A doubtful one may have been made before, by a process that has ended.
func (e *editor) exchange(ctx context.Context, q exchange, doubtful bool) (*answer, error) {
	screen, err := e.screenOf(ctx, q)
	if err != nil {
		return nil, e.lostIfClosed(err)
	}
	cursors := cursorsOf(q.Selection, screen.base, screen.paths)
	if q.State != nil {
		e.room.show(ctx, presence{q.State, cursors})
	}

	var version string // the latest, unless an action makes one
	undoer := e.doc.Undoer(e.history)
	if q.Action != "" {
		undoer.Select(cursors)
		if version, err = e.act(ctx, q, screen, doubtful); err != nil {
			return nil, e.lostIfClosed(err)
		}
	}

	a, err := e.answer(ctx, q, screen, version)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; %w", e.doc.Replica.ID(), err, errLost)
	}
	a.Undo, a.Redo = undoer.Len()
	if version != "" && (q.Action == "undo" || q.Action == "redo") {
		a.Selection = e.doc.locate(ctx, undoer.Selection(), a.Version, screen.paths)
	}
	return a, nil
}

// lostIfClosed marks an error as no refusal if the document has closed, which it may have done during a write.
func (e *editor) lostIfClosed(err error) error {
	if e.doc.Err() != nil {
		return fmt.Errorf("%w; %w", err, errLost)
	}
	return err
}

// act makes an exchange's action, and returns its version, or "" if there was nothing to do.
func (e *editor) act(ctx context.Context, q exchange, screen screen, doubtful bool) (version string, err error) {
	undoer := e.doc.Undoer(e.history)
	edit := doctree.Edit{Base: q.Base, Origin: e.history, Undoer: undoer}
	switch {
	case q.Action == "type":
		if q.NewGroup {
			undoer.EndGroup()
		}
		return e.storeTyping(ctx, edit, screen, q.Text, doubtful)
	case doubtful:
		return "", errors.New("repeat edit: the program has restarted, and may have saved it; check, and make it again if it is missing")
	case q.Action == "edit" && e.doc.Edit != nil:
		undoer.EndGroup()
		defer undoer.EndGroup()
		return e.doc.Edit(ctx, edit, q.Name, q.Args)
	case q.Action == "undo":
		version, err = undoer.Undo(ctx)
	case q.Action == "redo":
		version, err = undoer.Redo(ctx)
	default:
		err = fmt.Errorf("%.20s %.80q: the program does not offer it", q.Action, q.Name)
	}
	if errors.Is(err, doctree.ErrNoUndo) {
		return "", nil
	}
	return version, err
}

// storeTyping stores the screen's draft. No receipt outlasts a restart, so doubtful typing counts as stored if the
// latest text is nearer to the text with it than to the text without it.
func (e *editor) storeTyping(ctx context.Context, edit doctree.Edit, screen screen, text int, doubtful bool) (string, error) {
	latest, err := e.doc.At(ctx, "")
	if err != nil {
		return "", err
	}
	if doubtful {
		path := screen.paths[text]
		now := textAt(latest.Root, path)
		if distance(screen.texts[text], now) < distance(textAt(screen.base.Root, path), now) {
			return "", nil
		}
	}

	edit.Func = func(base *docvalue.Node) (*docvalue.Node, error) {
		return docvalue.WithKeys(base, screen.draft, latest.Root)
	}
	return e.doc.Doc.Edit(ctx, edit)
}

// distance returns how many units the change from one text to another inserts, deletes or formats.
func distance(from, to *docvalue.Node) (n int) {
	for _, op := range quill.Diff(from, to) {
		n += len(op.Insert) + len(op.Embed) + op.Delete
		if op.Attributes != nil {
			n += op.Retain
		}
	}
	return n
}
