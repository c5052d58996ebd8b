package wiretap

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// partMax is the largest field that is parsed. A larger one is only counted.
	partMax = 64 << 10
	// tokenMax is the longest token of multistream-select, as its specification has it.
	tokenMax = 64 << 10
	// messageMax is the longest plausible message, in bytes.
	messageMax = 1 << 30
	// varintMax is the longest varint, and so the longest header of a field.
	varintMax = 10
)

// Stream is one direction of a stream.
type Stream struct {
	// OnMessage, if not nil, gets the type of each message that Write counts.
	OnMessage func(name string)

	tap      *Tap
	protocol string // that was proposed, or agreed on
	schema   schema
	dead     bool // not understood, or of no interest

	pending []byte // the start of an incomplete item
	skip    int    // bytes to be passed over

	inside bool // whether it is within a message
	left   int  // remaining bytes of that message
	fields map[protowire.Number]uint64
}

// Protocol returns the protocol that this end has last proposed or accepted, or "".
func (s *Stream) Protocol() string { return s.protocol }

func (s *Stream) count(name string, more int64) {
	s.tap.add(s.protocol, name, more)
	if s.OnMessage != nil {
		s.OnMessage(name)
	}
}

// Write takes the next bytes.
func (s *Stream) Write(p []byte) (int, error) {
	if s.dead {
		return len(p), nil
	}
	if len(s.pending) > 0 {
		s.pending = append(s.pending, p...)
		s.advance()
	} else { // most writes hold whole items, which need no copy
		s.pending = p
		s.advance()
		s.pending = bytes.Clone(s.pending)
	}
	if s.dead || len(s.pending) == 0 { // most streams are idle most of the time
		s.pending = nil
	}
	return len(p), nil
}

// advance consumes all complete items in pending.
func (s *Stream) advance() {
	for !s.dead {
		used := 0
		switch {
		case s.skip > 0:
			used = min(s.skip, len(s.pending))
			s.skip -= used
		case s.inside && s.left <= 0:
			s.end()
			continue
		case s.inside:
			used = s.field()
		case s.protocol == "":
			used = s.token()
		default:
			used = s.next()
		}
		if used == 0 {
			return
		}
		s.pending = s.pending[used:]
	}
}

// next takes a token of multistream-select, or the length of a message. A token begins
// with a slash, or is "na"; a message of protobuf begins with neither.
func (s *Stream) next() (used int) {
	size, n := protowire.ConsumeVarint(s.pending)
	switch {
	case n < 0:
		s.dead = len(s.pending) >= varintMax
		return 0
	case size > 0 && len(s.pending) == n:
		return 0
	case size > 0 && (s.pending[n] == '/' || s.pending[n] == 'n'):
		return s.token()
	case size > messageMax, !s.schema.counts():
		s.dead = true
		return 0
	case s.schema.frames:
		return s.frame(n, int(size))
	}
	s.inside, s.left = true, int(size)
	return n
}

func (s *Stream) token() (used int) {
	text, n := protowire.ConsumeBytes(s.pending)
	if n < 0 {
		s.dead = len(s.pending) > tokenMax
		return 0
	}
	text, isLine := bytes.CutSuffix(text, []byte("\n"))
	switch {
	case bytes.HasPrefix(text, []byte("/multistream/")) || string(text) == "na":
	case bytes.HasPrefix(text, []byte("/")), isLine && s.protocol == "": // a user's protocol may lack the slash
		s.protocol = string(text)
		s.schema = s.tap.schemaOf(s.protocol)
	default:
		s.dead = true
	}
	return n
}

func (s *Stream) end() {
	if s.schema.name != nil {
		s.count(s.schema.name(s.fields), 1)
	}
	s.inside, s.fields = false, nil
}

// field consumes one field of a message, or the start of a large one.
func (s *Stream) field() (used int) {
	number, wire, n := protowire.ConsumeTag(s.pending)
	if n < 0 {
		s.dead = len(s.pending) >= varintMax
		return 0
	}
	if wire == protowire.BytesType {
		return s.bytes(number, n)
	}
	if wire == protowire.StartGroupType || wire == protowire.EndGroupType {
		s.dead = true // groups are obsolete
		return 0
	}
	m := protowire.ConsumeFieldValue(number, wire, s.pending[n:])
	if m < 0 {
		s.dead = len(s.pending) >= n+varintMax
		return 0
	}
	if v, k := protowire.ConsumeVarint(s.pending[n:]); wire == protowire.VarintType && k > 0 {
		if s.fields == nil {
			s.fields = make(map[protowire.Number]uint64)
		}
		s.fields[number] = v
	}
	s.left -= n + m
	return n + m
}

// bytes takes a field that has a length, whose tag has n bytes.
func (s *Stream) bytes(number protowire.Number, n int) (used int) {
	size, m := protowire.ConsumeVarint(s.pending[n:])
	if m < 0 || size > uint64(s.left) {
		s.dead = len(s.pending) >= n+varintMax || m > 0
		return 0
	}
	part, counted := s.schema.parts[number]
	whole := n + m + int(size)
	switch {
	case !counted:
	case size > partMax:
		s.countPart(part, nil, int(size))
	case len(s.pending) < whole:
		return 0 // until it is all there
	default:
		s.countPart(part, s.pending[n+m:whole], int(size))
	}
	s.left -= whole
	s.skip = int(size)
	return n + m
}

// countPart counts a message inside of another. A large one comes with its size alone.
func (s *Stream) countPart(of schema, message []byte, size int) {
	fields := make(map[protowire.Number]uint64)
	for len(message) > 0 {
		number, wire, n := protowire.ConsumeTag(message)
		if n < 0 {
			return
		}
		m := protowire.ConsumeFieldValue(number, wire, message[n:])
		if m < 0 {
			return
		}
		switch value := message[n:]; wire {
		case protowire.VarintType:
			fields[number], _ = protowire.ConsumeVarint(value)
		case protowire.BytesType:
			if part, counted := of.parts[number]; counted {
				b, _ := protowire.ConsumeBytes(value)
				s.countPart(part, b, len(b))
			}
		}
		message = message[n+m:]
	}
	if of.name != nil {
		name := of.name(fields)
		s.count(name, 1)
		s.tap.addSize(name, size)
	}
}
