package station

import "github.com/libp2p/go-libp2p/core/peer"

const (
	// servesMax is how many requests are answered at once; others get the status Busy.
	servesMax = 32
	// ServesPeerMax is how many of them may come from one peer. An honest peer needs no more than syncer.PullsMax.
	ServesPeerMax = 4
	// surveysMax is how many surveys are answered at once. Each one sorts all commits of its document.
	surveysMax = 2
)

// TakeServeSlot reports whether a peer may have one more request in progress. If so, the caller must call
// ReleaseServeSlot afterwards.
func (s *Station) TakeServeSlot(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.served[p] == ServesPeerMax {
		return false
	}
	s.served[p]++
	return true
}

// ReleaseServeSlot ends a request that TakeServeSlot has admitted.
func (s *Station) ReleaseServeSlot(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.served[p]--
	if s.served[p] == 0 {
		delete(s.served, p)
	}
}

// TryServe reports whether one more request may be answered. If so, the caller must call done afterwards.
func (s *Station) TryServe() (done func(), ok bool) { return try(s.serves) }

// TrySurvey is the same for a survey.
func (s *Station) TrySurvey() (done func(), ok bool) { return try(s.surveys) }

func try(slots chan struct{}) (done func(), ok bool) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, true
	default:
		return nil, false
	}
}
