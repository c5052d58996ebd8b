package redial_test

import (
	"errors"
	"net"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

func TestAcrossOutlastsTheLossOfOurAddress(t *testing.T) {
	unsent := &net.OpError{Op: "write", Net: "udp4", Addr: new(net.UDPAddr), Err: errors.New("network is unreachable")}
	for failure, want := range map[error]int{unsent: 2, network.ErrReset: 1} {
		inWorld(t, func(w *world) {
			a, _ := w.host(fabric.Line{})
			b, _ := w.host(fabric.Line{})
			w.dial(a, b)
			calls := 0
			redial.Across(w.Context(), a, b.ID(), func() error {
				calls++
				a.Network().ClosePeer(b.ID())
				return failure
			})
			if calls != want {
				t.Errorf("%v: %d calls, want %d", failure, calls, want)
			}
		})
	}
}
