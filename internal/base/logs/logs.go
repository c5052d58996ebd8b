// Package logs is a slog handler that deduplicates repeated messages, such as a failure in every batch or a request
// that a remote peer repeats, and an HTTP middleware that logs refused requests.
//
// Invariant: every record is either written or counted in a summary.
package logs

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// window is how long the repeats of a message are counted before they are summed up.
	window = 10 * time.Minute
	// subjectsMax is how many records with one message, each about another subject, a window lets through.
	subjectsMax = 10
	// messagesMax bounds the messages tracked; libraries may put variable text in theirs.
	messagesMax = 1024
)

// EventKey is the attribute that names a change of state. Such records are never
// held back, since their order matters.
const EventKey = "event"

// A Handler writes a message the first time and counts its repeats. When the window
// ends it writes the last of them, with their number as the attribute "repeats".
type Handler struct {
	next slog.Handler
	*tallies
}

type tallies struct {
	mu        sync.Mutex // guards the map and its values
	byMessage map[string]*tally
}

type tally struct {
	timer    *time.Timer
	subjects []string
	repeats  int
	last     slog.Record
	handler  slog.Handler // of last
}

// NewHandler returns a Handler that writes to next.
func NewHandler(next slog.Handler) *Handler {
	return &Handler{next, &tallies{byMessage: make(map[string]*tally)}}
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, l slog.Level) bool { return h.next.Enabled(ctx, l) }

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(a []slog.Attr) slog.Handler {
	return &Handler{h.next.WithAttrs(a), h.tallies}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), h.tallies}
}

// Handle implements slog.Handler. It holds nothing back from a log at debug level.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if !h.next.Enabled(ctx, slog.LevelDebug) && h.hold(r) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

// hold reports whether r is a repeat, and counts it if so.
func (h *Handler) hold(r slog.Record) bool {
	// The subject tells records with one message apart, such as the same failure with two peers.
	subject := ""
	for a := range r.Attrs {
		switch a.Key {
		case EventKey:
			return false
		case "peer", "cid", "doc", "segment", "protocol", "path":
			subject += a.String()
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.byMessage[r.Message]
	if t == nil {
		if len(h.byMessage) == messagesMax {
			return false
		}
		t = &tally{timer: time.AfterFunc(window, func() { h.sumUp(r.Message) })}
		h.byMessage[r.Message] = t
	}

	// The first record about each subject is written, up to subjectsMax.
	if len(t.subjects) < subjectsMax && !slices.Contains(t.subjects, subject) {
		t.subjects = append(t.subjects, subject)
		return false
	}
	t.repeats++
	t.last, t.handler = r.Clone(), h.next
	return true
}

// sumUp ends the window of a message.
func (ts *tallies) sumUp(message string) {
	ts.mu.Lock()
	t := ts.byMessage[message]
	delete(ts.byMessage, message)
	ts.mu.Unlock()
	if t == nil {
		return
	}
	t.timer.Stop()
	if t.repeats > 0 {
		t.last.Add("repeats", t.repeats)
		_ = t.handler.Handle(context.Background(), t.last) // there is nowhere else to report it
	}
}

// Flush writes the summaries that are not yet due.
func (h *Handler) Flush() {
	h.mu.Lock()
	messages := slices.Sorted(maps.Keys(h.byMessage))
	h.mu.Unlock()
	for _, m := range messages {
		h.sumUp(m)
	}
}
