// Package httpstatus records the status and the size of an HTTP response, for logs and traces.
//
// httpsnoop does the same, but generates a type for every combination of a writer's optional interfaces, which adds
// 2 MB to a program. Our handlers reach those through [http.ResponseController] instead.
package httpstatus

import "net/http"

// A Recorder passes a response on to its writer.
type Recorder struct {
	http.ResponseWriter
	status  int // 0 until the final header is written
	written int64
}

// Status returns the response's final status. That of a handler that sets none is 200.
func (r *Recorder) Status() int {
	if r.status == 0 {
		return http.StatusOK
	}
	return r.status
}

// Written returns the bytes of the body so far.
func (r *Recorder) Written() int64 { return r.written }

// WriteHeader records the first status that is not informational. net/http ignores later ones.
func (r *Recorder) WriteHeader(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
	}
	r.ResponseWriter.WriteHeader(status)
}

func (r *Recorder) Write(p []byte) (int, error) {
	r.status = r.Status()
	n, err := r.ResponseWriter.Write(p)
	r.written += int64(n)
	return n, err
}

// Flush implements http.Flusher.
func (r *Recorder) Flush() {
	_ = r.FlushError() // the next write fails too
}

// FlushError is for http.ResponseController, whose callers learn from it that a client has left.
func (r *Recorder) FlushError() error {
	r.status = r.Status()
	return http.NewResponseController(r.ResponseWriter).Flush()
}

// Unwrap is for http.ResponseController.
func (r *Recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
