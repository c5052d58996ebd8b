package dht_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
)

// TestMalformedMessages: who asks or answers with garbage is told of, and nobody whose line breaks.
func TestMalformedMessages(t *testing.T) {
	prefixed := func(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }
	ping := prefixed([]byte{0x08, 5})
	garbage := prefixed(bytes.Repeat([]byte{0xff}, 300))
	for name, c := range map[string]struct {
		said   []byte
		faults int
	}{
		"questions":         {slices.Concat(ping, prefixed(nil), ping), 0},
		"garbage":           {garbage, 1},
		"garbage later":     {slices.Concat(ping, ping, garbage), 1},
		"nothing":           {nil, 0},
		"a cut length":      {[]byte{0x80}, 0},
		"a cut question":    {ping[:2], 0},
		"cut after another": {slices.Concat(ping, garbage[:200]), 0},
		"too long":          {binary.AppendUvarint(nil, 1<<40), 1},
		"negative as int32": {binary.AppendUvarint(nil, 1<<31), 1},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				var f faultList
				n, h := l.start(nil, dht.Options{OnFault: f.add}), l.host(nil)
				defer h.Close()
				if err := h.Connect(t.Context(), n.info()); err != nil {
					t.Fatal(err)
				}
				s, err := h.NewStream(t.Context(), n.host.ID(), "/p2pnode/kad/1.0.0")
				if err != nil {
					t.Fatal(err)
				}
				if _, err := s.Write(c.said); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				s.Reset()
				time.Sleep(time.Second)
				if got := f.list(); len(got) != c.faults || c.faults > 0 && got[0] != h.ID() {
					t.Errorf("told of %v, want %d of %s", got, c.faults, h.ID())
				}
			})
		})
	}
	t.Run("answer", func(t *testing.T) {
		inLab(t, func(t *testing.T, l *lab) {
			var f faultList
			h := l.host(nil)
			defer h.Close()
			h.SetStreamHandler("/p2pnode/kad/1.0.0", func(s network.Stream) { _, _ = s.Write(garbage) })
			l.start(nil, dht.Options{OnFault: f.add, Bootstrap: []peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}}})
			time.Sleep(time.Second)
			if !slices.Contains(f.list(), h.ID()) {
				t.Error("nobody is told of a malformed answer")
			}
		})
	})
}

// A length that is negative as an int32 must not panic a client with 32-bit words.
func TestHugeAnswer(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		h := l.host(nil)
		defer h.Close()
		var asked faultList
		h.SetStreamHandler("/p2pnode/kad/1.0.0", func(s network.Stream) {
			asked.add(s.Conn().RemotePeer(), 0)
			_, _ = s.Write(binary.AppendUvarint(nil, 1<<31))
		})
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}}})
		time.Sleep(time.Second)
		if len(asked.list()) == 0 || n.Stats().TableSize > 0 {
			t.Errorf("after %d requests the table has %d peers, want none", len(asked.list()), n.Stats().TableSize)
		}
	})
}

// faultList is whom a DHT has told of.
type faultList struct {
	mu    sync.Mutex // guards peers
	peers []peer.ID
}

func (f *faultList) add(p peer.ID, _ dht.FaultKind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.peers = append(f.peers, p)
}

func (f *faultList) list() []peer.ID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.peers)
}
