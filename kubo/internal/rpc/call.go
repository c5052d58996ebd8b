package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multibase"

	"github.com/p2pnode/p2pnode/block"
)

// call is one request and its answer. A command answers with reply, with emit, or with stream, and then returns.
// The methods are not safe for concurrent use.
type call struct {
	options
	args    []string
	timeout time.Duration      // 0 is none
	base    *multibase.Encoder // of the CIDs in the answer; nil leaves them as they are

	body   io.Reader // of the request
	upload *upload   // nil without a multipart body
	w      http.ResponseWriter
	begun  bool // the status has been sent
	bytes  bool // the answer is not JSON
}

// newCall parses a request against its row of the command table. args are the arguments from the URL's path.
func newCall(w http.ResponseWriter, r *http.Request, cmd command, args []string) (*call, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("read the query: %w", err)
	}
	c := &call{w: w, body: r.Body, args: append(args, query["arg"]...)}
	if c.options, err = parseOptions(query, cmd); err != nil {
		return nil, err
	}

	// Every command takes these options.
	if enc := c.text("encoding", "json"); enc != "json" {
		return nil, unsupported(fmt.Sprintf("the encoding %.20q, only json", enc))
	}
	if c.timeout, err = time.ParseDuration(c.text("timeout", "0")); err != nil {
		return nil, fmt.Errorf("read option \"timeout\": %w", err)
	}
	if name := c.text("cid-base", ""); name != "" {
		base, err := multibase.EncoderByName(name)
		if err != nil {
			return nil, fmt.Errorf("read option \"cid-base\": %w", err)
		}
		c.base = &base
	}

	// A command may answer while it still reads its upload, as add does with progress. HTTP/1 needs full duplex for that.
	if cmd.body != bodyIgnored {
		c.upload = newUpload(r)
	}
	if c.upload != nil {
		_ = http.NewResponseController(w).EnableFullDuplex() // fails only where it is not needed
	} else if cmd.body == bodyFiles {
		return nil, errors.New("file argument 'data' is required: send a body of type multipart/form-data")
	}
	return c, nil
}

// obey makes reads of the body fail when ctx ends, until stop is called.
func (c *call) obey(ctx context.Context) (stop func()) {
	if c.upload == nil {
		return func() {}
	}
	done := make(chan struct{})
	detach := context.AfterFunc(ctx, func() {
		defer close(done)
		if !c.upload.body.ended.Load() {
			_ = http.NewResponseController(c.w).SetReadDeadline(time.Now()) // fails on a closed connection
		}
	})
	return func() {
		if !detach() {
			<-done
		}
	}
}

// checkArgs adds the arguments in the body to those in the URL, and drops surplus ones as Kubo does.
func (c *call) checkArgs(cmd command) error {
	if cmd.body == bodyArgs && c.upload != nil {
		lines, err := c.upload.lines()
		if err != nil {
			return err
		}
		c.args = append(c.args, lines...)
	}
	if len(c.args) < cmd.argsMin {
		return usageError(fmt.Sprintf("argument %q is required", cmd.arg))
	}
	if cmd.argsMax != many && len(c.args) > cmd.argsMax {
		c.args = c.args[:cmd.argsMax]
	}
	return nil
}

// usageError is answered with the status 400 and as plain text.
type usageError string

func (e usageError) Error() string { return string(e) }

// spell returns a CID as the answer spells it. The option cid-base turns version 0 into version 1.
func (c *call) spell(id cid.Cid) string {
	if c.base == nil || (id.Version() == 0 && c.base.Encoding() == multibase.Base58BTC) {
		return id.String()
	}
	return cid.NewCidV1(id.Type(), id.Hash()).Encode(*c.base)
}

// begin sends the status and the headers, once. streamHeader is the header by which clients recognise a stream, if any.
func (c *call) begin(contentType, streamHeader string) {
	if c.begun {
		return
	}
	c.begun = true
	h := c.w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Trailer", "X-Stream-Error") // never sent, see end; announcing it also forces chunks, whose end is explicit
	if streamHeader != "" {
		h.Set(streamHeader, "1")
	}
	c.closeIfUnread()
	c.w.WriteHeader(http.StatusOK)
}

// closeIfUnread keeps the rest of a body from being read as the next request.
func (c *call) closeIfUnread() {
	if c.upload != nil && !c.upload.body.ended.Load() {
		c.w.Header().Set("Connection", "close")
	}
}

// reply answers with one object.
func (c *call) reply(v any) error {
	c.begin("application/json", "")
	return json.NewEncoder(c.w).Encode(v)
}

// emit adds an object to a stream. It may stay in a buffer until flush, or until the command returns.
func (c *call) emit(v any) error {
	c.begin("application/json", "X-Chunked-Output")
	return json.NewEncoder(c.w).Encode(v)
}

// emitNow is emit for an object after which the command may wait.
func (c *call) emitNow(v any) error {
	if err := c.emit(v); err != nil {
		return err
	}
	return c.flush()
}

// flush sends what has been written. Before any object, it begins a stream.
func (c *call) flush() error {
	c.begin("application/json", "X-Chunked-Output")
	return http.NewResponseController(c.w).Flush()
}

// stream returns the writer of an answer of bytes; size is negative if unknown. The answer begins with the first
// write, so an error before it still gets its status and message.
func (c *call) stream(contentType string, size int64) io.Writer {
	c.bytes = true
	c.w.Header().Set("Content-Type", contentType)
	if size >= 0 {
		c.w.Header().Set("X-Content-Length", strconv.FormatInt(size, 10))
	}
	return byteStream{c}
}

type byteStream struct{ c *call }

func (s byteStream) Write(p []byte) (int, error) {
	s.c.begin(s.c.w.Header().Get("Content-Type"), "X-Stream-Output")
	return s.c.w.Write(p)
}

// end completes the answer. Kubo reports a late error in a trailer, which curl and the JavaScript clients ignore: they
// take a part for the whole. No client can overlook a broken connection.
func (c *call) end(err error) {
	switch {
	case err == nil && c.bytes:
		_, _ = byteStream{c}.Write(nil) // sends the headers of an empty answer
	case err == nil:
		c.begin("application/json", "X-Chunked-Output")
	case !c.begun:
		c.closeIfUnread()
		c.w.Header().Del("X-Content-Length")
		if usage, ok := errors.AsType[usageError](err); ok {
			http.Error(c.w, string(usage), http.StatusBadRequest)
			return
		}
		writeError(c.w, http.StatusInternalServerError, err)
	default:
		if !c.bytes {
			_ = c.emit(errorObject{Message: explain(err), Type: "error"}) // the ipfs command prints it
		}
		_ = c.flush() // the client may be gone
		panic(http.ErrAbortHandler)
	}
}

type errorObject struct {
	Message string
	Code    int
	Type    string
}

// explain returns an error's text. For a missing block these are the words by which Kubo's Go client recognises one.
func explain(err error) string {
	if missing, ok := errors.AsType[*block.NotFoundError](err); ok {
		return "block was not found locally (offline): ipld: could not find " + missing.Cid.String()
	}
	return err.Error()
}

func writeError(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(errorObject{Message: explain(err), Type: "error"}) // the client may be gone
}
