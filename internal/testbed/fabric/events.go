package fabric

import "time"

// event is a scheduled callback.
type event struct {
	at  time.Duration // since the fabric was made
	seq uint64
	do  func(now time.Time) // with mu held
}

func (e event) before(o event) bool {
	if e.at != o.at {
		return e.at < o.at
	}
	return e.seq < o.seq
}

// events is a binary heap with the next event first. It avoids container/heap, which would allocate twice per event,
// and every segment causes three events.
type events []event

func (h *events) push(e event) {
	s := append(*h, e)
	i := len(s) - 1
	for ; i > 0 && e.before(s[(i-1)/2]); i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i], *h = e, s
}

func (h *events) pop() event {
	s, n := *h, len(*h)-1
	first, last := s[0], s[n]
	i := 0
	for child := 1; child < n; child = 2*i + 1 {
		if child+1 < n && s[child+1].before(s[child]) {
			child++
		}
		if !s[child].before(last) {
			break
		}
		s[i], i = s[child], child
	}
	s[i] = last
	s[n], *h = event{}, s[:n]
	return first
}
