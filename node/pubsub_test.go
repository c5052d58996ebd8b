package node_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestTheCallsOfAPlainTopicReachEachOther(t *testing.T) {
	n, other := online(t, node.Options{}), online(t, node.Options{})
	must.Do(n.Connect(t.Context(), other.Addrs()[0]))
	remote := must.Get(must.Get(other.Gossip().JoinPlain("news")).Subscribe())
	joined := must.Get(n.Gossip().JoinPlain("news"))
	local := must.Get(joined.Subscribe())

	ready := func() {
		if peers, err := n.PublishMessage(t.Context(), "news", []byte("first")); peers != 1 || err != nil {
			t.Errorf("published to %d peers: %v", peers, err)
		}
		if here, there := must.Get(local.Next(t.Context())), must.Get(remote.Next(t.Context())); string(here.Data) != "first" || string(there.Data) != "first" {
			t.Errorf("JoinPlain got %q here and %q there", here.Data, there.Data)
		}
		must.Do(joined.Publish(t.Context(), []byte("second")))
		must.Do(joined.Close())
	}
	var got []string
	for m, err := range n.Subscribe(t.Context(), "news", ready) {
		must.Do(err)
		if got = append(got, string(m.Data)); len(got) == 2 {
			break
		}
	}
	if !slices.Equal(got, []string{"first", "second"}) {
		t.Errorf("Subscribe got %q", got)
	}
}

func TestSubscribersAreListedAndLimited(t *testing.T) {
	n := online(t, node.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var ready, running sync.WaitGroup
	for i := range 256 {
		ready.Add(1)
		running.Go(func() {
			for range n.Subscribe(ctx, []string{"b", "a"}[i%2], ready.Done) {
			}
		})
	}
	ready.Wait()
	for _, err := range n.Subscribe(ctx, "c", cancel) {
		if !errors.Is(err, node.ErrSubscribers) {
			t.Errorf("one more: %v", err)
		}
	}

	during := must.Get(n.Topics(t.Context()))
	cancel()
	running.Wait()
	if after := must.Get(n.Topics(t.Context())); !slices.Equal(during, []string{"a", "b"}) || len(after) > 0 {
		t.Errorf("the topics are %q, and then %q", during, after)
	}
}

func TestThePublicViewSharesTheSubscribers(t *testing.T) {
	n := online(t, node.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var listed []string
	for range n.Public().Subscribe(ctx, "news", func() { listed = must.Get(n.Topics(ctx)); cancel() }) {
	}
	if !slices.Equal(listed, []string{"news"}) {
		t.Errorf("the node lists %q", listed)
	}
}
