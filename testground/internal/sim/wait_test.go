package sim_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	filmSize = 6 << 20
	// filmTime is about what the film takes on the sender's line, and resumeTime how soon a transfer must move again.
	filmTime   = 7 * time.Second
	resumeTime = 15 * time.Second
)

// pair is a sender and a receiver that know each other through a hub.
type pair struct {
	*testing.T
	net              *sim.Network
	sender, receiver *sim.Peer
}

func inPair(t *testing.T, name string, f func(pair)) {
	t.Run(name, func(t *testing.T) {
		inNetwork(t, 3, func(t *testing.T, n *sim.Network) {
			peers := n.Peers()
			peers[1].SetLine(fabric.Line{Up: 8e6, Down: 8e6})
			start(t, n)
			time.Sleep(10 * time.Second)
			f(pair{t, n, peers[1], peers[2]})
		})
	})
}

// An outage takes the sender away, and returns what brings it back.
type outage func(pair) (heal func())

func outages() map[string]outage {
	cut := func(who func(pair) *sim.Peer) outage {
		return func(p pair) func() {
			who(p).NIC().SetGroup(1)
			p.net.Fabric().SetCut(0, 1, fabric.Hold)
			return func() { p.net.Fabric().SetCut(0, 1, fabric.Open) }
		}
	}
	restart := func(p pair) func() { return func() { must.Succeed(p, p.sender.Start(p.Context())) } }
	return map[string]outage{
		"restart":          func(p pair) func() { must.Succeed(p, p.sender.Stop()); return restart(p) },
		"crash":            func(p pair) func() { must.Succeed(p, p.sender.Crash(false)); return restart(p) },
		"sender offline":   cut(func(p pair) *sim.Peer { return p.sender }),
		"receiver offline": cut(func(p pair) *sim.Peer { return p.receiver }),
	}
}

// film is a fetch under way.
type film struct {
	root cid.Cid
	file *node.File
	done chan error
}

// offer adds a film at the sender, and opens its ticket at the receiver if it is shared.
func (p pair) offer(share *node.ShareOptions) (cid.Cid, []byte) {
	data := make([]byte, filmSize)
	rand.NewChaCha8([32]byte{}).Read(data)
	root, err := p.sender.Node().Add(p.Context(), bytes.NewReader(data), node.AddOptions{Share: share})
	must.Succeed(p, err)
	if share != nil {
		text, err := p.sender.Node().Ticket(p.Context(), root.Cid)
		must.Succeed(p, err)
		_, err = p.receiver.Node().OpenTicket(p.Context(), text)
		must.Succeed(p, err)
	}
	time.Sleep(5 * time.Second)
	return root.Cid, data
}

// fetch returns when part of a film has arrived.
func (p pair) fetch(ctx context.Context, share *node.ShareOptions) film {
	root, data := p.offer(share)
	f, err := p.receiver.Node().OpenFile(ctx, unixfs.Path{Root: root})
	must.Succeed(p, err)
	done := make(chan error, 1)
	go func() {
		defer f.Close()
		got, err := io.ReadAll(f)
		if err == nil && !bytes.Equal(got, data) {
			err = errors.New("other bytes have arrived")
		}
		done <- err
	}()
	time.Sleep(filmTime / 3)
	return film{root, f, done}
}

// ends returns the result of something that must end within limit.
func (p pair) ends(done <-chan error, limit time.Duration) error {
	p.Helper()
	began := time.Now()
	select {
	case err := <-done:
		p.Logf("ended after %v: %v", time.Since(began), err)
		return err
	case <-time.After(limit):
		p.Fatalf("still running after %v", limit)
		return nil
	}
}

func TestFetchOutlastsOutage(t *testing.T) {
	testbed.Long(t)
	for name, away := range outages() {
		for by, share := range map[string]*node.ShareOptions{"ticket": {}, "CID": nil} {
			for _, length := range []time.Duration{12 * time.Second, 3 * time.Minute} {
				if share == nil && length < time.Minute {
					continue // connections are probed alike for both
				}
				inPair(t, name+"/"+by+"/"+length.String(), func(p pair) {
					f := p.fetch(node.WithWait(p.Context(), time.Hour), share)
					heal := away(p)
					time.Sleep(length)
					if phase := f.file.Progress().Phase; phase != "waiting" {
						p.Errorf("phase %q during the outage", phase)
					}
					heal()
					must.Succeed(p, p.ends(f.done, resumeTime))
				})
			}
		}
	}
}

func TestWaitEnds(t *testing.T) {
	testbed.Long(t)
	want := func(p pair, err, is error, text string) {
		p.Helper()
		if !errors.Is(err, is) || !strings.Contains(err.Error(), text) {
			p.Errorf("got %v, want %v with %q", err, is, text)
		}
	}
	share := &node.ShareOptions{}
	inPair(t, "without WithWait", func(p pair) {
		f := p.fetch(p.Context(), share)
		must.Succeed(p, p.sender.Stop())
		want(p, p.ends(f.done, 20*time.Second), block.ErrNotFound, "")
	})
	inPair(t, "not begun", func(p pair) {
		root, _ := p.offer(share)
		must.Succeed(p, p.sender.Stop())
		began := time.Now()
		_, err := p.receiver.Node().OpenFile(node.WithWait(p.Context(), time.Hour), unixfs.Path{Root: root})
		if want(p, err, block.ErrNotFound, ""); time.Since(began) > 20*time.Second {
			p.Errorf("failed after %v", time.Since(began))
		}
	})
	inPair(t, "limit", func(p pair) {
		f := p.fetch(node.WithWait(p.Context(), time.Minute), share)
		must.Succeed(p, p.sender.Stop())
		want(p, p.ends(f.done, 90*time.Second), block.ErrNotFound, "waited 1m")
	})
	inPair(t, "deadline", func(p pair) {
		ctx, cancel := context.WithTimeout(node.WithWait(p.Context(), time.Hour), time.Minute)
		defer cancel()
		f := p.fetch(ctx, share)
		must.Succeed(p, p.sender.Stop())
		want(p, p.ends(f.done, time.Minute), context.DeadlineExceeded, "waiting for the sender")
	})
	inPair(t, "withdrawn meanwhile", func(p pair) {
		f := p.fetch(node.WithWait(p.Context(), time.Hour), share)
		heal := outages()["sender offline"](p)
		time.Sleep(time.Minute)
		must.Succeed(p, p.sender.Node().Unshare(p.Context(), f.root))
		heal()
		want(p, p.ends(f.done, resumeTime), node.ErrWithdrawn, "")
	})
	inPair(t, "back without the blocks", func(p pair) {
		f := p.fetch(node.WithWait(p.Context(), time.Hour), nil)
		must.Succeed(p, p.sender.Crash(true))
		time.Sleep(time.Minute)
		must.Succeed(p, p.sender.Start(p.Context()))
		want(p, p.ends(f.done, 45*time.Second), block.ErrNotFound, "")
	})
}

func TestFirstContactOutlastsOutage(t *testing.T) {
	for name, length := range map[string]time.Duration{"short": 12 * time.Second, "long": 45 * time.Second, "endless": time.Hour} {
		inPair(t, name, func(p pair) {
			root, _ := p.offer(&node.ShareOptions{})
			must.Succeed(p, p.sender.Stop())
			time.Sleep(time.Second)
			heal := outages()["sender offline"](p)
			must.Succeed(p, p.sender.Start(p.Context()))
			defer time.AfterFunc(length, heal).Stop()

			began := time.Now()
			f, err := p.receiver.Node().OpenFile(node.WithWait(p.Context(), time.Hour), unixfs.Path{Root: root})
			if took := time.Since(began); took > min(length, time.Minute)+resumeTime {
				p.Errorf("ended after %v", took)
			}
			if length < time.Minute {
				must.Succeed(p, err)
				f.Close()
			} else if err == nil || !strings.Contains(err.Error(), "nothing has answered") {
				p.Errorf("got %v", err)
			}
		})
	}
}

func TestLiveTicketOutlastsOutage(t *testing.T) {
	for length, wantErr := range map[time.Duration]error{45 * time.Second: nil, time.Hour: node.ErrNoVersion} {
		inPair(t, length.String(), func(p pair) {
			var ticket string
			o := node.AddOptions{Share: &node.ShareOptions{Live: "notes"}, Ticket: func(text string) { ticket = text }}
			must.Get(p.sender.Node().Add(p.Context(), strings.NewReader("one"), o))
			heal := outages()["sender offline"](p)
			time.Sleep(2 * time.Minute) // until its connections have ended
			defer time.AfterFunc(length, heal).Stop()

			ctx, cancel := context.WithTimeout(node.WithWait(p.Context(), time.Hour), 2*time.Minute)
			defer cancel()
			if _, err := p.receiver.Node().OpenTicket(ctx, ticket); !errors.Is(err, wantErr) {
				p.Errorf("got %v, want %v", err, wantErr)
			}
		})
	}
}

func TestPinOutlastsOutage(t *testing.T) {
	inPair(t, "restart", func(p pair) {
		root, _ := p.offer(nil)
		var waited atomic.Bool
		done := make(chan error, 1)
		go func() {
			_, err := p.receiver.Node().Pin(node.WithWait(p.Context(), time.Hour), unixfs.Path{Root: root}, "", func(at node.PinProgress) {
				waited.CompareAndSwap(false, at.Network.Phase == "waiting")
			})
			done <- err
		}()
		time.Sleep(filmTime / 3)
		heal := outages()["restart"](p)
		time.Sleep(time.Minute)
		heal()
		if must.Succeed(p, p.ends(done, resumeTime)); !waited.Load() {
			p.Error("the progress never showed the wait")
		}
	})
}
