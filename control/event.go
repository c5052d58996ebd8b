package control

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

// The kinds of events.
const (
	kindProgress = "progress"
	kindItem     = "item"
	kindResult   = "result"
	kindError    = "error"
)

const (
	typeEvents = "application/x-ndjson"
	// eventSizeMax bounds a line that a client reads, in bytes: the longest text of doc/text fits, were
	// each of its bytes escaped as six.
	eventSizeMax = 8 * textBytesMax
	// resultTrailer ends the routes that answer with data.
	resultTrailer = "P2pnode-Result"
)

// EncodeEvent returns v, which must encode as a JSON object, as one line: the
// version and the kind come first, then the fields of v. The command line
// prints the same lines. Control characters are escaped, so a line is fit for a
// terminal and for an HTTP trailer.
func EncodeEvent(kind string, v any) []byte { return event(kind, v) }

func event(kind string, v any) []byte {
	fields := []byte("{}")
	if v != nil {
		var err error
		fields, err = json.Marshal(v)
		if err != nil || fields[0] != '{' {
			panic(fmt.Sprintf("event of %T is no JSON object: %v", v, err))
		}
	}

	// The fields are spliced in without their opening brace; their closing brace ends the event.
	line := fmt.Appendf(nil, `{"v":1,"type":%q`, kind)
	if len(fields) > 2 {
		line = append(line, ',')
	}
	return append(append(line, terminal.Text(string(fields[1:]))...), '\n')
}

// stream writes events.
type stream struct {
	w       http.ResponseWriter
	started bool
}

// item and progress flush each event, because a client may be displaying them.
func (s *stream) item(v any) error     { return s.send(kindItem, v) }
func (s *stream) progress(v any) error { return s.send(kindProgress, v) }

func (s *stream) send(kind string, v any) error {
	s.start(http.StatusOK)
	if _, err := s.w.Write(event(kind, v)); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

func (s *stream) start(status int) {
	if s.started {
		return
	}
	s.started = true
	s.w.Header().Set("Content-Type", typeEvents)
	s.w.WriteHeader(status)
}

// end sends the last event. A failed send is ignored: a client that gets no last event reports an error itself.
func (s *stream) end(result any, err error) {
	if err != nil {
		e := Explain(err)
		s.start(e.status())
		_ = s.send(kindError, e)
		return
	}
	_ = s.send(kindResult, result)
}

// envelope holds the fields that every event has.
type envelope struct {
	V    int    `json:"v"`
	Type string `json:"type"`
}

// errTruncated means an answer without its end: the daemon died or was stopped.
var errTruncated = errors.New("incomplete response: the daemon stopped or crashed")

func truncated(cause error) error {
	err := errTruncated
	if cause != nil && !errors.Is(cause, io.EOF) && !errors.Is(cause, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: %w", errTruncated, cause)
	}
	return &Error{Code: CodeUnreachable, Message: err.Error(), Retryable: true,
		Hint: "check the daemon's log", cause: err}
}

// readEvents reads events until the last, decodes that into result, and hands
// the others to on.
func readEvents(r io.Reader, on listener, result any) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, eventSizeMax)
	for lines.Scan() {
		line := lines.Bytes()
		var e envelope
		if err := json.Unmarshal(line, &e); err != nil || e.V != 1 {
			return &Error{Code: CodeUnreachable, Message: "the response is not a p2pnode event", cause: err}
		}

		switch e.Type {
		case kindError:
			return decodeError(line)
		case kindResult:
			if result == nil {
				return nil
			}
			return json.Unmarshal(line, result)
		default:
			if on == nil {
				continue
			}
			if err := on(e.Type, line); err != nil {
				return err
			}
		}
	}
	return truncated(lines.Err())
}

func decodeError(line []byte) error {
	e := &Error{}
	if err := json.Unmarshal(line, e); err != nil {
		return fmt.Errorf("decode the daemon's error: %w", err)
	}
	if e.Code == CodeOK {
		e.Code = CodeGeneral
	}
	return e
}

// setTrailer records the last event of an answer with data.
func setTrailer(h http.Header, err error) {
	last := event(kindResult, nil)
	if err != nil {
		last = event(kindError, Explain(err))
	}
	h.Set(resultTrailer, string(last[:len(last)-1]))
}

// A listener receives the events before the last. Its error ends the call.
type listener func(kind string, line []byte) error
