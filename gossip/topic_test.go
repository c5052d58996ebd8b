package gossip

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// drain reads until a subscription has been silent for longer than a message can be recovered.
func drain(t *testing.T, s *Subscription) (messages []Message, dropped int) {
	for {
		ctx, cancel := context.WithTimeout(t.Context(), 2*cacheTime)
		m, err := s.Next(ctx)
		cancel()
		if err != nil {
			return messages, dropped
		}
		messages, dropped = append(messages, m), dropped+int(m.Dropped)
	}
}

func texts(messages []Message) (all string) {
	for _, m := range messages {
		all += string(m.Data)
	}
	return all
}

// meet joins a topic on two peers, and returns the author's side and the reader's subscription.
func meet(t *testing.T, author, reader *Gossip, name string, validate Validator) (*Topic, *Subscription) {
	s := must.Get(must.Get(reader.Join(name, validate)).Subscribe())
	topic := must.Get(author.Join(name, nil))
	dial(t, author.host, reader.host)
	must.Get(topic.Arrival(t.Context()))
	return topic, s
}

func TestASlowSubscriberLosesMessagesAloneAndHearsOfAll(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		const sent, fitting = 20, 8
		topic := must.Get(g.JoinPlain("news"))
		fast, slow := listen(t, topic), listen(t, topic)
		for i := range sent {
			data := make([]byte, BufferSize/fitting-messageCost)
			data[0] = byte(i)
			must.Do(topic.Publish(t.Context(), data))
			if m := must.Get(fast.Next(t.Context())); m.Dropped > 0 || m.Data[0] != byte(i) {
				t.Fatalf("the fast subscriber got message %d for %d, after %d dropped ones", m.Data[0], i, m.Dropped)
			}
		}

		got, dropped := drain(t, slow)
		if len(got) != fitting || dropped != sent-fitting || g.Stats().Undelivered != sent-fitting {
			t.Fatalf("the slow one got %d messages, and heard of %d lost ones; %+v", len(got), dropped, g.Stats())
		}
		if first, last := got[0], got[fitting-1]; first.Data[0] != 0 || last.Data[0] != sent-1 || last.Dropped != sent-fitting {
			t.Errorf("it got messages %d to %d, the last after %d dropped ones", first.Data[0], last.Data[0], last.Dropped)
		}
	})
}

func TestABurstWaitsForItsReader(t *testing.T) {
	slow := func(ctx context.Context, _ Message) Verdict { backoff.Sleep(ctx, 20*time.Millisecond); return Accept }
	for name, c := range map[string]struct {
		burst    int
		validate Validator
	}{
		"without a validator": {5000, nil},
		"with a slow one":     {500, slow},
	} {
		t.Run(name, func(t *testing.T) {
			pairOf(t, func(t *testing.T, author, reader *Gossip) {
				topic, s := meet(t, author, reader, "jobs", c.validate)
				for range c.burst {
					must.Do(topic.Publish(t.Context(), make([]byte, 200)))
				}
				if got, dropped := drain(t, s); len(got) != c.burst || dropped > 0 {
					t.Errorf("got %d of %d messages, and heard of %d lost ones; author: %+v; reader: %+v", len(got), c.burst, dropped, author.Stats(), reader.Stats())
				}
			})
		})
	}
}

func TestAStuckValidatorReportsItsLossesAndStopsNoOtherTopic(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		const sent = 200
		resume := make(chan struct{})
		stuck, stuckSub := meet(t, author, reader, "stuck", func(context.Context, Message) Verdict { <-resume; return Accept })
		other, otherSub := meet(t, author, reader, "other", func(context.Context, Message) Verdict { return Accept })
		for range sent {
			must.Do(stuck.Publish(t.Context(), make([]byte, DataSizeMax)))
			must.Do(other.Publish(t.Context(), nil))
			must.Get(otherSub.Next(t.Context()))
		}
		close(resume)
		if got, dropped := drain(t, stuckSub); dropped == 0 || len(got)+dropped != sent {
			t.Errorf("got %d of %d messages, and heard of %d lost ones", len(got), sent, dropped)
		}
	})
}

func TestAValidatorsPanicCostsOneMessage(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		topic, s := meet(t, author, reader, "news", func(_ context.Context, m Message) Verdict { _ = m.Data[0]; return Accept })
		for range 2 * rejectionsMax {
			must.Do(topic.Publish(t.Context(), nil))
		}
		drain(t, s)
		must.Do(topic.Publish(t.Context(), []byte("fine")))
		if got, _ := drain(t, s); len(got) != 1 || texts(got) != "fine" {
			t.Errorf("got %v", got)
		}
		if err := s.topic.Publish(t.Context(), nil); !errors.Is(err, ErrRejected) || !strings.Contains(err.Error(), "index out of range") {
			t.Errorf("an own message: %v", err)
		}
	})
}

func TestPeerEventsTellArrivalsAndDepartures(t *testing.T) {
	groupOf(t, 3, func(t *testing.T, all []*Gossip) {
		g, early, late := all[0], all[1], all[2]
		topic, earlySub := meet(t, g, early, "news", nil)
		var loops [2][]PeerEvent
		ended := make(chan error)
		for i := range loops {
			go func() {
				for e, err := range topic.PeerEvents(t.Context()) {
					if err != nil {
						ended <- err
						return
					}
					loops[i] = append(loops[i], e)
				}
			}()
		}

		listen(t, enter(t, late))
		for _, step := range []func(){func() { dial(t, late.host, g.host) }, earlySub.Close, func() { late.host.Close() }} {
			time.Sleep(time.Second) // of virtual time
			step()
		}
		time.Sleep(time.Minute)
		must.Do(topic.Close())
		if first, second := <-ended, <-ended; !errors.Is(first, ErrClosed) || !errors.Is(second, ErrClosed) {
			t.Errorf("the loops ended with %v and %v", first, second)
		}
		a, b := early.host.ID(), late.host.ID()
		want := []PeerEvent{{a, false}, {b, false}, {a, true}, {b, true}}
		if !slices.Equal(loops[0], want) || !slices.Equal(loops[1], want) {
			t.Errorf("got %v, want %v twice", loops, want)
		}
	})
}

func TestMessagesSubscribesWhileItsLoopRuns(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		topic := enter(t, author)
		dial(t, author.host, reader.host)
		var events []PeerEvent
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for e := range topic.PeerEvents(t.Context()) {
				if events = append(events, e); e.Left {
					return
				}
				must.Do(topic.Publish(t.Context(), []byte("welcome")))
			}
		}()
		for m, err := range enter(t, reader).Messages(t.Context()) {
			if err != nil || string(m.Data) != "welcome" {
				t.Errorf("got %q, %v", m.Data, err)
			}
			break
		}
		if <-ended; len(events) != 2 {
			t.Errorf("the author saw %v", events)
		}
	})
}

func TestUsersOfAPlainTopicShareIt(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		first, second := must.Get(g.JoinPlain("news")), must.Get(g.JoinPlain("news"))
		firstSub, secondSub := listen(t, first), listen(t, second)
		must.Do(first.Publish(t.Context(), []byte("a")))
		must.Do(first.Close())
		must.Do(second.Publish(t.Context(), []byte("b")))
		if got, _ := drain(t, secondSub); texts(got) != "ab" {
			t.Errorf("got %q", texts(got))
		}
		if _, err := firstSub.Next(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("the closed one's subscription: %v", err)
		}
	})
}

func TestPlainTopicsAreLeftWhenIdle(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		synctest.Wait()
		kept := must.Get(g.JoinPlain("kept"))
		for i := range TopicsMax + 10 {
			must.Do(must.Get(g.JoinPlain(strconv.Itoa(i))).Close())
		}
		if last := strconv.Itoa(TopicsMax + 9); !g.tracer.joined(last) {
			t.Error("a topic is left at once")
		}
		time.Sleep(2 * lingerTime)
		if n := len(g.tracer.keys()); n != 1 || !g.tracer.joined("kept") {
			t.Errorf("in %d topics", n)
		}
		must.Do(kept.Close())
		time.Sleep(2 * lingerTime)
		if n := len(g.tracer.keys()); n != 0 {
			t.Errorf("still in %d topics", n)
		}
	})
}

// slowFinder names its members after a delay.
type slowFinder struct {
	delay   time.Duration
	members []*Gossip
}

func (slowFinder) Provide(context.Context, ...cid.Cid) error    { return nil }
func (slowFinder) ProvideNew(context.Context, ...cid.Cid) error { return nil }
func (slowFinder) Unprovide(context.Context, ...cid.Cid) error  { return nil }

func (slowFinder) FindPeer(context.Context, peer.ID) (peer.AddrInfo, error) {
	return peer.AddrInfo{}, errors.New("not found")
}

func (f slowFinder) FindProviders(ctx context.Context, _ cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		backoff.Sleep(ctx, f.delay)
		for _, g := range f.members {
			if ctx.Err() != nil || !yield(peer.AddrInfo{ID: g.host.ID(), Addrs: g.host.Addrs()}, nil) {
				return
			}
		}
	}
}

// asLateJoiner has a peer with a Finder, which is connected only to an outsider. The Finder knows the other peer.
func asLateJoiner(t *testing.T, delay time.Duration, try func(t *testing.T, late, member *Gossip)) {
	groupOf(t, 3, func(t *testing.T, all []*Gossip) {
		late, member := all[0], all[1]
		useFinder(late, slowFinder{delay, []*Gossip{member}})
		dial(t, late.host, all[2].host)
		try(t, late, member)
	})
}

func useFinder(g *Gossip, f Finder) {
	synctest.Wait()
	g.discoverer.mu.Lock()
	defer g.discoverer.mu.Unlock()
	g.o.Finder, g.discoverer.finder = f, f
}

func timeOf(f func() error) time.Duration {
	began := time.Now()
	must.Do(f())
	return time.Since(began)
}

func TestTheFirstMessageWaitsForTheSearch(t *testing.T) {
	for _, delay := range []time.Duration{100 * time.Millisecond, 8 * time.Second} {
		for _, listens := range []bool{false, true} {
			t.Run(fmt.Sprintf("delay=%v,listens=%t", delay, listens), func(t *testing.T) {
				asLateJoiner(t, delay, func(t *testing.T, late, member *Gossip) {
					s := listen(t, enter(t, member))
					topic := enter(t, late)
					if listens {
						listen(t, topic)
					}
					took := timeOf(func() error { return topic.Publish(t.Context(), []byte("hello")) })
					if got, _ := drain(t, s); texts(got) != "hello" || took > delay+time.Second {
						t.Errorf("got %q, from a Publish of %v", texts(got), took)
					}
				})
			})
		}
	}
}

func TestOnlyTheFirstMessageToNobodyWaits(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{time.Second: meetTime, time.Hour: searchTime} {
		asLateJoiner(t, delay, func(t *testing.T, late, _ *Gossip) {
			topic := enter(t, late)
			publish := func() error { return topic.Publish(t.Context(), nil) }
			if first, second := timeOf(publish), timeOf(publish); first != want || second != 0 {
				t.Errorf("with a search of %v, the messages took %v and %v", delay, first, second)
			}
		})
	}
}

// Peers on a LAN connect a moment after the start, and no Finder waits for them.
func TestTheFirstMessageWaitsForAFirstConnection(t *testing.T) {
	pairOf(t, func(t *testing.T, late, member *Gossip) {
		useFinder(late, slowFinder{})
		s := listen(t, enter(t, member))
		time.AfterFunc(time.Second, func() { dial(t, member.host, late.host) })
		must.Do(enter(t, late).Publish(t.Context(), []byte("hello")))
		if got, _ := drain(t, s); texts(got) != "hello" {
			t.Errorf("got %q", texts(got))
		}
	})
	pairOf(t, func(t *testing.T, alone, _ *Gossip) {
		useFinder(alone, slowFinder{})
		time.Sleep(time.Minute)
		if took := timeOf(func() error { return enter(t, alone).Publish(t.Context(), nil) }); took != 0 {
			t.Errorf("a peer that has been alone for long waits %v", took)
		}
	})
}

func post(t *testing.T, g *Gossip, name string, data []byte) time.Duration {
	topic := must.Get(g.JoinPlain(name))
	defer topic.Close()
	return timeOf(func() error { return topic.Post(t.Context(), data) })
}

func TestPostLeavesTheSearchToTheBackground(t *testing.T) {
	asLateJoiner(t, time.Second, func(t *testing.T, late, member *Gossip) {
		s := listen(t, must.Get(member.JoinPlain("news")))
		took := post(t, late, "news", []byte("a")) + post(t, late, "news", []byte("b"))
		for i := range TopicsMax + 10 {
			took += post(t, late, strconv.Itoa(i), nil)
		}
		got, _ := drain(t, s)
		if all := texts(got); took > 0 || len(all) != 2 {
			t.Errorf("got %q, from calls of %v", all, took)
		}
	})
}

func TestPostKeepsItsOrder(t *testing.T) {
	asLateJoiner(t, time.Hour, func(t *testing.T, g, _ *Gossip) {
		took := post(t, g, "news", []byte("a")) + post(t, g, "news", []byte("b"))
		s := listen(t, must.Get(g.JoinPlain("news")))
		took += post(t, g, "news", []byte("c"))
		if got, _ := drain(t, s); texts(got) != "abc" || took > 0 {
			t.Errorf("got %q, from calls of %v", texts(got), took)
		}
	})
}

func TestPostWaitsWhenItsBacklogIsFull(t *testing.T) {
	asLateJoiner(t, time.Second, func(t *testing.T, late, member *Gossip) {
		const sent = BufferSize/PlainSizeMax + 1
		s := listen(t, must.Get(member.JoinPlain("news")))
		var took time.Duration
		for range sent {
			took = post(t, late, "news", make([]byte, PlainSizeMax))
		}
		if got, dropped := drain(t, s); len(got)+dropped != sent || took < time.Second {
			t.Errorf("%d of %d messages have arrived, and the last call took %v", len(got)+dropped, sent, took)
		}
	})
}

func TestPublishSlowsDownToItsFastestPeer(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		const sent = 6 * queueMax
		topic, s := meet(t, author, reader, "jobs", nil)
		go func() {
			for range sent {
				must.Do(topic.Publish(t.Context(), make([]byte, 10_000)))
			}
		}()
		if got, _ := drain(t, s); len(got) != sent || author.Stats().Unsent > 0 {
			t.Errorf("got %d of %d messages; author: %+v", len(got), sent, author.Stats())
		}
	})
}

// Each round closes a topic with an open subscription, and joins it again within gossipsub's backoff.
func TestAPeerThatJoinsAgainArrivesAndHearsAgain(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		topic := enter(t, author)
		listen(t, topic)
		dial(t, author.host, reader.host)
		next, stop := iter.Pull2(topic.PeerEvents(t.Context()))
		defer stop()
		for round := range 5 {
			theirs := enter(t, reader)
			s := listen(t, theirs)
			arrival, _, _ := next()
			must.Do(topic.Publish(t.Context(), []byte("hello")))
			must.Get(s.Next(t.Context()))
			must.Do(theirs.Close())
			if departure, _, _ := next(); arrival.Left || !departure.Left {
				t.Fatalf("round %d: got %v and %v", round, arrival, departure)
			}
		}
	})
}

func TestPeerEventsAgreeWithPeersAfterQuickReconnections(t *testing.T) {
	pairOf(t, func(t *testing.T, author, reader *Gossip) {
		topic, s := meet(t, author, reader, "news", nil)
		var present atomic.Bool
		go func() {
			for e, err := range topic.PeerEvents(t.Context()) {
				if err == nil && present.Swap(!e.Left) != e.Left {
					t.Errorf("%v twice", e)
				}
			}
		}()
		for i := range 10 {
			time.Sleep(time.Duration(i) * 20 * time.Millisecond) // of virtual time
			must.Do(reader.host.Network().ClosePeer(author.host.ID()))
			dial(t, reader.host, author.host)
		}
		time.Sleep(time.Minute)
		must.Do(topic.Publish(t.Context(), []byte("hello")))
		if got, _ := drain(t, s); len(got) != 1 || !present.Load() {
			t.Errorf("got %d messages; the peer is present: %t", len(got), present.Load())
		}
	})
}
