// Package timeline describes streams and their messages in Chrome's trace event format, which Perfetto opens.
//
// Each peer is a process. A stream is a span under the name of its protocol. Each write and each arrival is a slice on
// the thread of the other peer, and an arrow joins the two.
//
// Invariant: an event is one line of JSON, so a timeline can end after any of them.
package timeline

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

// threadsMax exceeds the number of peers, so that each pair has a thread ID of its own.
const threadsMax = 1 << 16

// Stranger is the number of every host that is no peer of the run.
const Stranger = -1

// Stream makes the events of one end of a stream. Set its fields, and call Open first. It is for one goroutine at a time.
type Stream struct {
	Emit          func(event []byte)
	Local, Remote int    // numbers of peers
	ID            string // the same at both ends

	protocol      string        // of the span that has begun
	since         time.Duration // the beginning of the next span
	sent, arrived int           // frames
}

func nameOf(peer int) string {
	if peer == Stranger {
		return "the public network"
	}
	return fmt.Sprint("peer ", peer)
}

// Open begins the stream.
func (s *Stream) Open(at time.Duration) {
	s.since = at
	s.emit("M", "process_name", 0, `"args":{"name":%s}`, quote(nameOf(s.Local)))
	s.emit("M", "thread_name", 0, `"args":{"name":%s}`, quote("with "+nameOf(s.Remote)))
}

// Sent notes a write of size bytes in a protocol, which is "" if unknown. messages has the types of those in it.
func (s *Stream) Sent(at time.Duration, size int, protocol string, messages []string) {
	if protocol != s.protocol {
		s.rename(at, protocol)
	}
	s.sent++
	name := cmp.Or(strings.Join(slices.Compact(messages), " "), "write")
	s.frame(at, name, size, "flow_out", s.Local, s.sent)
}

// Arrived notes that the next write of the other end can be read.
func (s *Stream) Arrived(at time.Duration, size int) {
	s.arrived++
	s.frame(at, "arrival", size, "flow_in", s.Remote, s.arrived)
}

// End ends the stream, with the reasons for which reading and writing have ended.
func (s *Stream) End(at time.Duration, in, out error) {
	if s.protocol == "" {
		s.rename(at, "unknown protocol")
	}
	s.span("e", at, fmt.Sprintf(`"reading":%s,"writing":%s`, quote(in.Error()), quote(out.Error())))
}

// rename begins the span of a protocol, and ends that of an earlier proposal.
func (s *Stream) rename(at time.Duration, protocol string) {
	if s.protocol != "" {
		s.span("e", at, "")
		s.since = at
	}
	s.protocol = protocol
	s.span("b", s.since, fmt.Sprintf(`"stream":%s,"with":%s`, quote(s.ID), quote(nameOf(s.Remote))))
}

func (s *Stream) span(phase string, at time.Duration, args string) {
	s.emit(phase, s.protocol, at, `"id2":{"local":%s},"args":{%s}`, quote(s.ID), args)
}

// frame emits one end of the arrow of a writer's nth frame.
func (s *Stream) frame(at time.Duration, name string, size int, flow string, writer, n int) {
	arrow := fnv.New64a()
	fmt.Fprintln(arrow, s.ID, writer, n)
	s.emit("X", name, at, `"dur":0,"bind_id":"%#x",%q:true,"args":{"bytes":%d,"stream":%s,"protocol":%s}`,
		arrow.Sum64(), flow, size, quote(s.ID), quote(s.protocol))
}

func (s *Stream) emit(phase, name string, at time.Duration, format string, args ...any) {
	process := int64(s.Local - Stranger + 1) // 0 is the idle process
	thread := process*threadsMax + int64(s.Remote-Stranger)
	event := fmt.Appendf(nil, `{"ph":%q,"cat":"stream","name":%s,"ts":%d,"pid":%d,"tid":%d,`, phase, quote(name), at.Microseconds(), process, thread)
	s.Emit(fmt.Appendf(event, format+"}", args...))
}

// quote returns a string in JSON.
func quote(text string) []byte {
	quoted, _ := json.Marshal(text) // no string fails
	return quoted
}
