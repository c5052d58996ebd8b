package netswitch

import (
	"errors"
	"io"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

func TestOfflineEndsAndRefusesStreams(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	a, b := net.Hosts()[0], net.Hosts()[1]
	b.SetStreamHandler("/test", func(s network.Stream) { _, _ = io.Copy(io.Discard, s) })
	var sw Switch
	h := sw.Wrap(a)
	s, err := h.NewStream(t.Context(), b.ID(), "/test")
	if err != nil {
		t.Fatal(err)
	}
	_, flipped := sw.State()
	if sw.Set(Chosen, false) || !sw.Set(Chosen, true) || !notify.Closed(flipped) {
		t.Fatal("Set does not report exactly the change")
	}
	if _, err := s.Read(make([]byte, 1)); err == nil {
		t.Error("an open stream has survived")
	}
	if _, err := h.NewStream(t.Context(), b.ID(), "/test"); !errors.Is(err, ErrOffline) {
		t.Errorf("offline: %v", err)
	}
	sw.Set(Chosen, false)
	if _, err := h.NewStream(t.Context(), b.ID(), "/test"); err != nil {
		t.Errorf("online again: %v", err)
	}
}
