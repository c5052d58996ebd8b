package perpeer

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestBusyPeerDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		release := must.Get(s.Acquire(t.Context(), "ann", 1))
		must.Get(s.Acquire(t.Context(), "bob", 1))()

		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.Acquire(brief, "ann", 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a slot beyond the limit: %v", err)
		}

		time.AfterFunc(time.Second, release)
		must.Get(s.Acquire(t.Context(), "ann", 1))()
		synctest.Wait()
		if len(s.queues) > 0 {
			t.Errorf("%d queues are left", len(s.queues))
		}
	})
}
