package pubsub

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/gossip"
)

// withHub runs f in virtual time, with the hub of a node without peers.
func withHub(t *testing.T, f func(t *testing.T, h *Hub)) {
	synctest.Test(t, func(t *testing.T) {
		network := mocknet.New()
		defer network.Close()
		host, err := network.GenPeer()
		if err != nil {
			t.Fatal(err)
		}
		g, _ := gossip.New(host, gossip.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { g.Run(ctx) })
		synctest.Wait()
		f(t, New(g, func() bool { return false }))
		cancel()
		running.Wait()
		time.Sleep(time.Hour) // pubsub's goroutines end at their next tick
	})
}

func publish(t *testing.T, h *Hub, topic string, data []byte) {
	t.Helper()
	if _, err := h.Publish(t.Context(), topic, data); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

func TestASlowSubscriberLosesMessagesAlone(t *testing.T) {
	withHub(t, func(t *testing.T, h *Hub) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var fast, slow []Message
		resume := make(chan struct{})
		go h.Subscribe(ctx, "news", func() {}, func(m Message) bool { fast = append(fast, m); return true })
		go h.Subscribe(ctx, "news", func() { <-resume }, func(m Message) bool { slow = append(slow, m); return true })
		synctest.Wait()
		const sent, size = 20, queueSizeMax/8 - messageCost
		for range sent {
			publish(t, h, "news", make([]byte, size))
		}
		close(resume)
		synctest.Wait()
		publish(t, h, "news", []byte("last"))
		if len(fast) != sent+1 || slices.ContainsFunc(fast, func(m Message) bool { return m.Dropped > 0 }) {
			t.Errorf("the fast subscriber got %d of %d messages", len(fast), sent+1)
		}
		if last := slow[len(slow)-1]; len(slow) != 9 || last.Dropped != sent-8 || string(last.Data) != "last" {
			t.Errorf("the slow one got %d messages, and heard of %d lost ones", len(slow), last.Dropped)
		}
	})
}

func TestTopicsAreLeftWhenIdle(t *testing.T) {
	withHub(t, func(t *testing.T, h *Hub) {
		ctx, cancel := context.WithCancel(t.Context())
		go h.Subscribe(ctx, "kept", func() {}, func(Message) bool { return true })
		synctest.Wait()
		for i := range gossip.TopicsMax + 10 {
			publish(t, h, strconv.Itoa(i), nil)
		}
		time.Sleep(2 * lingerTime)
		if got, joined := h.Subscribed(), h.gossip.Stats().Topics; !slices.Equal(got, []string{"kept"}) || joined != 1 {
			t.Errorf("subscribed to %v, and in %d topics", got, joined)
		}
		cancel()
		time.Sleep(2 * lingerTime)
		if joined := h.gossip.Stats().Topics; joined != 0 {
			t.Errorf("still in %d topics", joined)
		}
	})
}

func TestSubscribersAreLimited(t *testing.T) {
	withHub(t, func(t *testing.T, h *Hub) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range SubscribersMax {
			go h.Subscribe(ctx, "news", func() {}, func(Message) bool { return true })
		}
		synctest.Wait()
		if err := h.Subscribe(ctx, "news", nil, nil); !errors.Is(err, ErrSubscribers) {
			t.Errorf("one more: %v", err)
		}
	})
}

func TestPostLeavesTheSearchToTheBackground(t *testing.T) {
	withHub(t, func(t *testing.T, h *Hub) {
		h.connected = func() bool { return true }
		began, got := time.Now(), ""
		post := func(topic, text string) {
			if err := h.Post(t.Context(), topic, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		post("news", "a")
		post("news", "b")
		for i := range gossip.TopicsMax + 10 {
			post(strconv.Itoa(i), "")
		}
		err := h.Subscribe(t.Context(), "news", func() { post("news", "c") }, func(m Message) bool { got += string(m.Data); return len(got) < 3 })
		if err := errors.Join(err, h.Close()); err != nil || got != "abc" || time.Since(began) > searchPoll || len(h.topics) > 0 {
			t.Errorf("got %q and %v after %s, and %d topics stay", got, err, time.Since(began), len(h.topics))
		}
	})
}
