package liveness_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/silence"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

func TestAskSitsOutAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		inbound bool
		outage  time.Duration
	}{
		"on a connection that it has dialled": {false, 25 * time.Second},
		"on one that it has accepted":         {true, 25 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, _ := w.host(fabric.Line{})
				b, nic := w.host(fabric.Line{})
				if c.inbound {
					w.dial(b, a)
				} else {
					w.dial(a, b)
				}
				time.Sleep(2 * silence.QuietTime)
				conn := a.Network().ConnsToPeer(b.ID())[0]

				nic.SetGroup(1)
				w.fabric.SetCut(0, 1, fabric.Hold)
				for range c.outage / time.Second {
					liveness.Ask(a, b.ID())
					time.Sleep(time.Second)
				}
				if got := liveness.Of(a, b.ID()); got != silence.Probed {
					w.Errorf("at the end of the outage the state is %v, want probed", got)
				}

				w.fabric.SetCut(0, 1, fabric.Open)
				time.Sleep(20 * time.Second)
				if got := liveness.Of(a, b.ID()); conn.IsClosed() || got == silence.Probed {
					w.Errorf("after the outage the state is %v, and the connection is closed: %t", got, conn.IsClosed())
				}
			})
		})
	}
}
