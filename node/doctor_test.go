package node_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// findings are those of a node by their names.
func findings(t *testing.T, n *node.Node) map[string]node.Finding {
	t.Helper()
	all := make(map[string]node.Finding)
	for f := range n.Doctor(t.Context()) {
		if f.Found == "" || (f.State == node.FindingOK) != (f.Do == "") {
			t.Errorf("want a text, and a remedy exactly if it is not ok: %+v", f)
		}
		all[f.Name] = f
	}
	return all
}

func state(t *testing.T, all map[string]node.Finding, name string, want node.FindingState, found string) {
	t.Helper()
	if f := all[name]; f.State != want || !strings.Contains(f.Found, found) {
		t.Errorf("%s: got %+v, want %s with %q", name, f, want, found)
	}
}

func TestDoctor(t *testing.T) {
	alone := online(t, node.Options{Repo: t.TempDir()})
	all := findings(t, alone)
	state(t, all, "disk", node.FindingOK, "free")
	state(t, all, "files", node.FindingOK, "open files")
	state(t, all, "ports", node.FindingOK, "tcp ")
	state(t, all, "peers", node.FindingProblem, "no peer")
	state(t, all, "dht", node.FindingProblem, "empty")
	state(t, all, "relay", node.FindingWarning, "no relay reservation")
	state(t, all, "banned", node.FindingOK, "no peer")

	friend := online(t, node.Options{})
	if err := alone.Connect(t.Context(), friend.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, time.Minute, "peer in the table", func() bool { return alone.Stats().DHT.TableSize > 0 })
	all = findings(t, alone)
	state(t, all, "peers", node.FindingOK, "1")
	state(t, all, "dht", node.FindingOK, "1 peer in the routing table, 0 known before")

	offline, err := node.Open(t.Context(), node.Options{Repo: t.TempDir(), Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer offline.Close()
	state(t, findings(t, offline), "network", node.FindingWarning, "offline")
}

// A peer that the operator has named stays whatever it sends, and the operator is told.
func TestNamedPeer(t *testing.T) {
	n := online(t, node.Options{})
	h := stranger(t, n)
	if err := n.Connect(t.Context(), h.Addrs()[0].String()+"/p2p/"+h.ID().String()); err != nil {
		t.Fatal(err)
	}
	for range 2 * pieceMax {
		faults := n.Stats().Standing.Faults
		if err := say(t.Context(), h, n.ID(), wire.Protocol120, []byte{1, 0xff}); err != nil {
			t.Fatal(err)
		}
		testbed.Await(t, time.Minute, "fault", func() bool { return n.Stats().Standing.Faults > faults })
	}
	if got := n.PeerScore(h.ID()); got.Status != node.PeerTrusted || got.Score > -99 {
		t.Errorf("it has %+v", got)
	}
	if h.Network().Connectedness(n.ID()) != network.Connected {
		t.Error("it was disconnected")
	}
	state(t, findings(t, n), "banned", node.FindingWarning, h.ID().String())
}

// TestDoctorJoin: who cannot join is told why.
func TestDoctorJoin(t *testing.T) {
	key := func(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }
	other := online(t, node.Options{PSK: key(1)})
	n := online(t, node.Options{PSK: key(2), Bootstrap: other.Addrs()})
	state(t, findings(t, n), "peers", node.FindingProblem, "different pre-shared key")
}

// The clock is said to be behind if it is so by those of most peers, and not by that of one.
func TestDoctorClock(t *testing.T) {
	n := online(t, node.Options{})
	other := online(t, node.Options{})
	if err := n.Connect(t.Context(), other.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, time.Minute, "time of a peer", func() bool { return n.KnowsClock(other.ID()) })
	state(t, findings(t, n), "clock", node.FindingOK, "UTC")
	n.SeeClock("a", time.Hour)
	n.SeeClock("b", -24*time.Hour)
	state(t, findings(t, n), "clock", node.FindingOK, "UTC")
	n.SeeClock("b", time.Hour)
	state(t, findings(t, n), "clock", node.FindingProblem, "by 1h0m or more")
}

// TestGetAlone: the error of a fetch says why there is nobody to ask.
func TestGetAlone(t *testing.T) {
	testbed.Long(t)
	other := online(t, node.Options{PSK: bytes.Repeat([]byte{1}, 32)})
	n := online(t, node.Options{PSK: bytes.Repeat([]byte{2}, 32), Bootstrap: other.Addrs()})
	path, err := unixfs.ParsePath("bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	_, err = n.Get(t.Context(), path)
	var missing *exchange.NotFoundError
	if !errors.As(err, &missing) || !strings.Contains(err.Error(), "different pre-shared key") || !strings.Contains(missing.Remedy(), "psk_file") {
		t.Errorf("got %v", err)
	}
	if took := time.Since(began); took > 15*time.Second { // 10 and what a busy machine takes
		t.Errorf("it took %s", took)
	}
}
