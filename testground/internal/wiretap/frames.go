package wiretap

import "github.com/p2pnode/p2pnode/internal/exchange/frame"

// frameHead is how many bytes of a frame suffice to recognize a leaf.
const frameHead = 32

// frame counts a frame of size bytes, which follows a length prefix of n bytes. A large frame is counted from its start
// alone: it is a leaf or else nodes, as all others are small.
func (s *Stream) frame(n, size int) (used int) {
	head := min(size, frameHead)
	if len(s.pending) < n+head {
		return 0
	}
	f, _ := frame.Decode(s.pending[n : n+head]) // any prefix of a leaf decodes as a leaf
	_, whole := f.(frame.Block)
	_, part := f.(frame.Part)
	slice, isSlice := frame.DecodeHead(s.pending[n:n+head], size).(frame.Slice)
	if isSlice {
		f = slice
	}
	if leaf := whole || part || isSlice; !leaf && size <= partMax {
		if len(s.pending) < n+size {
			return 0 // until it is all there
		}
		f, _ = frame.Decode(s.pending[n : n+size])
	} else if !leaf {
		f = frame.Nodes{}
	}
	if f != nil {
		name, count := frameType(f)
		s.count(name, count)
	}
	s.skip = size
	return n
}

// frameType returns the name under which a frame is counted, and its count. A frame that lists leaves counts once for
// each.
func frameType(f frame.Frame) (name string, count int64) {
	sum := func(list []frame.Range) (n int64) {
		for _, r := range list {
			n += int64(r.Count)
		}
		return n
	}
	switch f := f.(type) {
	case frame.Open:
		return "OPEN", 1
	case frame.Request:
		return "REQUEST", sum(f.Ranges)
	case frame.Resume:
		return "RESUME", 1
	case frame.Cancel:
		return "CANCEL", sum(f.Ranges)
	case frame.Got:
		return "GOT", sum(f.Ranges)
	case frame.Close:
		return "CLOSE", 1
	case frame.Nodes:
		return "NODES", 1
	case frame.Index:
		return "INDEX", 1
	case frame.Have:
		return "HAVE", sum(f.Ranges)
	case frame.Block:
		return "BLOCK", 1
	case frame.Part:
		return "PART", 1
	case frame.Pull:
		return "PULL", 1
	case frame.Slice:
		return "SLICE", 1
	case frame.HaveTail:
		return "HAVE_TAIL", 1
	case frame.GotTail:
		return "GOT_TAIL", 1
	case frame.Lost:
		return "LOST", sum(f.Ranges)
	case frame.Describe:
		return "DESCRIBE", 1
	case frame.Pieces:
		return "PIECES", 1
	case frame.Fill:
		return "FILL", 1
	case frame.Patch:
		return "PATCH", 1
	case frame.Packed:
		return "PACKED", 1
	case frame.Features:
		return "FEATURES", 1
	case frame.Numbering:
		return "NUMBERING", 1
	case frame.Miss:
		return "MISS", sum(f.Ranges)
	case frame.Allow:
		return "ALLOW", 1
	case frame.End:
		return "END", 1
	case frame.Idle:
		return "IDLE", 1
	case frame.Ping:
		return "PING", 1
	case frame.Pong:
		return "PONG", 1
	}
	return "OFFER", 1
}
