package bridge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

const (
	// messageSizeMax bounds a page's message in bytes: twice the edits that a transaction holds, for escapes.
	messageSizeMax = 2 * crdt.TransactionSizeMax
	// requestsMax bounds the running requests of a tab, among them its feeds and open documents.
	requestsMax = 256
	// writeTimeout ends the connection of a page that does not read.
	writeTimeout = time.Minute
)

// A request is a page's message. It gets any number of replies with an item, and then one that is done.
//
//	op        name         args         items         result
//	call      of the call  its own                    its own
//	feed      of the feed  its own      its own
//	open      of the doc   a history    notices
//	status                              Doc.Status
//	exchange               an exchange                an answer
//	cancel    ends the request with the same ID
type request struct {
	ID     uint64          `json:"id"`
	Op     string          `json:"op"`
	Name   string          `json:"name"`
	Editor string          `json:"editor"` // for open, status and exchange
	Args   json.RawMessage `json:"args"`
}

type reply struct {
	ID    uint64   `json:"id"`
	Done  bool     `json:"done,omitempty"`
	Value any      `json:"value"` // an item, or the result
	Error *failure `json:"error,omitempty"`
}

// A failure is an error as the page gets it.
type failure struct {
	Message string `json:"message"`
	// Code is "refused" if the request had no effect, "version" if that is because its version is gone, and "lost" if it
	// may have had one.
	Code string `json:"code"`
}

// errLost marks the error of an exchange that the page must repeat.
var errLost = errors.New("try again")

func (s *Server) failureOf(err error) *failure {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errLost):
		return &failure{s.options.Explain(err), "lost"}
	case errors.Is(err, doctree.ErrVersion):
		return &failure{s.options.Explain(err), "version"}
	}
	return &failure{s.options.Explain(err), "refused"}
}

// A socket is the connection of one tab.
type socket struct {
	server *Server

	writing sync.Mutex // orders the writes
	conn    *websocket.Conn

	mu      sync.Mutex
	running map[uint64]context.CancelFunc
}

func (s *Server) serveSocket(w http.ResponseWriter, r *http.Request) {
	if !s.hasToken(r) {
		http.Error(w, "connect page: wrong or missing token; open the address that the program has printed", http.StatusUnauthorized)
		return
	}
	select {
	case s.sockets <- struct{}{}:
		defer func() { <-s.sockets }()
	default:
		http.Error(w, fmt.Sprintf("connect page: %d tabs are open; close some", socketsMax), http.StatusServiceUnavailable)
		return
	}

	conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has answered
	}
	conn.SetReadLimit(messageSizeMax)
	(&socket{server: s, conn: conn, running: make(map[uint64]context.CancelFunc)}).run(r.Context())
}

// run serves each request in a goroutine of its own, until the connection breaks or the page sends something else.
func (s *socket) run(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(ctx, func() { s.conn.Close() })

	for {
		var q request
		if s.conn.ReadJSON(&q) != nil {
			return
		}
		if q.Op == "cancel" {
			s.end(q.ID)
			continue
		}

		ctx, err := s.begin(ctx, q.ID)
		if err != nil {
			s.send(reply{ID: q.ID, Done: true, Error: s.server.failureOf(fmt.Errorf("%w, and %w", err, errLost))})
			continue
		}
		requests.Go(func() {
			result, err := s.server.serve(ctx, q, func(item any) { s.send(reply{ID: q.ID, Value: item}) })
			s.end(q.ID)
			s.send(reply{ID: q.ID, Done: true, Value: result, Error: s.server.failureOf(err)})
		})
	}
}

func (s *socket) begin(ctx context.Context, id uint64) (context.Context, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running) >= requestsMax || s.running[id] != nil {
		return nil, fmt.Errorf("a tab has at most %d calls, feeds and documents, each with its own ID; end some", requestsMax)
	}
	ctx, s.running[id] = context.WithCancel(ctx)
	return ctx, nil
}

func (s *socket) end(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel := s.running[id]; cancel != nil {
		cancel()
		delete(s.running, id)
	}
}

// send closes a connection that fails, which ends run.
func (s *socket) send(r reply) {
	data, err := json.Marshal(r)
	if err != nil {
		data, _ = json.Marshal(reply{ID: r.ID, Done: true, Error: &failure{"send result: " + err.Error(), "lost"}}) // only strings
	}
	data = bytes.ToValidUTF8(data, []byte("\ufffd")) // a peer's raw JSON may be anything, and the browser would disconnect

	s.writing.Lock()
	defer s.writing.Unlock()
	s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if s.conn.WriteMessage(websocket.TextMessage, data) != nil {
		s.conn.Close()
	}
}

func (s *Server) serve(ctx context.Context, q request, send func(any)) (result any, err error) {
	call, feed := s.options.Calls[q.Name], s.options.Feeds[q.Name]
	switch {
	case q.Op == "call" && call != nil:
		return call(ctx, q.Args)
	case q.Op == "feed" && feed != nil:
		return nil, feed(ctx, q.Args, send)
	case q.Op == "open" && s.options.Open != nil:
		return nil, s.open(ctx, q.Name, q.Editor, q.Args, send)
	case q.Op == "status":
		return nil, s.status(ctx, q.Editor, send)
	case q.Op == "exchange":
		return s.exchange(ctx, q.Editor, q.Args)
	}
	return nil, fmt.Errorf("%.20s %.80q: the program does not offer it", q.Op, q.Name)
}
