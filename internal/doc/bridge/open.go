package bridge

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

const (
	// The bounds of an editor's ID, in bytes. The page draws it at random, and it is the key to the attachments.
	idSizeMin, idSizeMax = 16, 64
	// renewal is the interval at which an editor's presence is refreshed. One refresh may be lost.
	renewal = replica.PresenceLife / 3
	// The least and the greatest time between two questions about a document's status, which may each reach the peers.
	statusPauseMin, statusPauseMax = 200 * time.Millisecond, 2 * time.Second
)

// Doc is a document with what a page may do to it. The fields after Text may be nil, which refuses their use.
type Doc struct {
	*doccache.Doc
	Release func()
	Formats marks.Formats
	// Text returns the stored path of a text that the page may edit, or an error.
	Text func(root *docvalue.Node, path []string) ([]string, error)

	// Value returns the page's form of a root.
	Value func(root *docvalue.Node) any
	// Edit makes the edit with a name. e lacks only its Func.
	Edit   func(ctx context.Context, e doctree.Edit, name string, args json.RawMessage) (version string, err error)
	Status func(context.Context) (any, error)
	Files  *Files
}

// An editor is a document that one page has open. Its ID outlasts a connection, and names its receipt.
type editor struct {
	id      string
	history string // names its undo history, and is the origin of its edits
	doc     *Doc
	receipt *receipt
	room    *room
	stop    context.CancelFunc
}

// A notice tells a page to make an exchange. The first one has the document's ID.
type notice struct {
	ID string `json:"id,omitempty"`
}

// open keeps a document open for an editor, and sends a notice after each change of its content or its people.
func (s *Server) open(ctx context.Context, name, id string, args json.RawMessage, send func(any)) error {
	if len(id) < idSizeMin || len(id) > idSizeMax {
		return fmt.Errorf("open %.80q: the editor's ID must have %d to %d bytes", name, idSizeMin, idSizeMax)
	}
	history := id
	if len(args) > 0 && (json.Unmarshal(args, &history) != nil || len(history) > idSizeMax) {
		return fmt.Errorf("open %.80q: the undo history's name must be a string of at most %d bytes", name, idSizeMax)
	}

	doc, err := s.options.Open(ctx, name)
	if err != nil {
		return err
	}
	defer doc.Release()

	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	e := &editor{id: id, history: history, doc: doc, room: &room{doc: doc.Doc, session: rand.Text()}, stop: stop}
	s.add(e)
	defer s.remove(e)

	send(notice{ID: doc.Replica.ID().String()})
	watchers.Go(func() { e.room.stay(ctx) })
	watchers.Go(func() { e.room.watch(ctx, func() { send(notice{}) }) })
	for _, err := range doc.Watch(ctx) {
		if err != nil {
			return fmt.Errorf("follow %.80q: %w", name, err)
		}
		send(notice{})
	}
	return nil
}

// add registers an editor. One with the same ID belongs to a connection that the page has given up.
func (s *Server) add(e *editor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.editors[e.id]; old != nil {
		old.stop()
	}
	s.editors[e.id] = e
	e.receipt, _ = s.receipts.Get(e.id)
	if e.receipt == nil {
		e.receipt = new(receipt)
	}
	s.receipts.Add(e.id, e.receipt)
}

// remove keeps the editor's receipt, for its next connection.
func (s *Server) remove(e *editor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.editors[e.id] == e {
		delete(s.editors, e.id)
		s.receipts.Add(e.id, e.receipt)
	}
}

func (s *Server) editor(id string) (*editor, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.editors[id]; e != nil {
		return e, nil
	}
	return nil, fmt.Errorf("use document: it is not open; open it and %w", errLost)
}

// A report is a document's status after one of the editor's exchanges, so the page can tell which edits it covers.
type report struct {
	Seq    uint64 `json:"seq"`
	Status any    `json:"status"`
}

// status sends reports until ctx ends. Peers come and go without a change of the document, so it also asks by the clock.
func (s *Server) status(ctx context.Context, id string, send func(any)) error {
	e, err := s.editor(id)
	if err != nil {
		return err
	}
	if e.doc.Status == nil {
		return fmt.Errorf("read status of %s: the program does not offer it", e.doc.Replica.ID())
	}

	tick := time.NewTicker(statusPauseMin)
	defer tick.Stop()
	var last report
	var asked time.Time
	for {
		if seq := e.receipt.lastSeq(); seq != last.Seq || time.Since(asked) >= statusPauseMax {
			status, err := e.doc.Status(ctx)
			if err != nil {
				return err
			}
			last, asked = report{seq, status}, time.Now()
			send(last)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}
