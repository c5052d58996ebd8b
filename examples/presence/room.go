package main

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/gossip"
)

// Room is a topic on which users publish heartbeats with their cursors.
type Room struct {
	topic *gossip.Topic
	name  string
	ttl   time.Duration
	moves chan int
	leave context.CancelFunc
	ended chan struct{}

	mu      sync.Mutex // guards the following
	roster  roster
	changed chan struct{} // closed when the roster changes, and replaced
}

// Enter joins the room under a name. Users expire after ttl of silence, which must be the same for
// all. The caller must call Leave.
func Enter(g *gossip.Gossip, name string, ttl time.Duration) (*Room, error) {
	topic, err := g.Join("presence", func(_ context.Context, m gossip.Message) gossip.Verdict {
		if _, ok := decode(m.Data); !ok {
			return gossip.Reject
		}
		return gossip.Accept
	})
	if err != nil {
		return nil, err
	}
	sub, err := topic.Subscribe()
	if err != nil {
		return nil, err
	}
	ctx, leave := context.WithCancel(context.Background())
	r := &Room{
		topic: topic, name: name, ttl: ttl,
		moves: make(chan int), leave: leave, ended: make(chan struct{}),
		roster: make(roster), changed: make(chan struct{}),
	}
	var tasks sync.WaitGroup
	tasks.Go(func() { r.listen(ctx, sub) })
	tasks.Go(func() { r.speak(ctx) })
	go func() { tasks.Wait(); close(r.ended) }()
	return r, nil
}

// Leave announces the departure and stops the room's goroutines.
func (r *Room) Leave() error {
	r.leave()
	<-r.ended
	return r.topic.Close()
}

// Move publishes a new cursor position.
func (r *Room) Move(ctx context.Context, cursor int) error {
	select {
	case r.moves <- cursor:
		return nil
	case <-r.ended:
		return gossip.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Await waits until the online users, including this one, are the expected ones.
func (r *Room) Await(ctx context.Context, ok func([]Person) bool) ([]Person, error) {
	for {
		r.mu.Lock()
		people, changed := r.roster.here(), r.changed
		r.mu.Unlock()
		if ok(people) {
			return people, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return people, fmt.Errorf("wait for users (online: %v): %w", people, ctx.Err())
		}
	}
}

// listen receives heartbeats, including this node's, until ctx ends or the node closes.
func (r *Room) listen(ctx context.Context, sub *gossip.Subscription) {
	for {
		m, err := sub.Next(ctx)
		if err != nil {
			return
		}
		s, _ := decode(m.Data) // the topic's validator has already decoded it
		r.change(func(list roster) bool { return list.hear(time.Now(), m.From, s) })
	}
}

// speak publishes this node's state on each move, on leaving, and several times per ttl, because
// messages may be lost and are not stored for later arrivals.
func (r *Room) speak(ctx context.Context) {
	beat := time.NewTicker(r.ttl / 4)
	defer beat.Stop()
	me := state{Person: Person{Name: r.name}}
	for {
		me.Time = time.Now().UnixNano()
		data, err := json.Marshal(me)
		if err != nil || r.topic.Publish(context.WithoutCancel(ctx), data) != nil {
			return // the node was closed
		}
		if me.Gone {
			return
		}
		select {
		case me.Cursor = <-r.moves:
		case now := <-beat.C:
			r.change(func(list roster) bool { return list.expire(now, r.ttl) })
		case <-ctx.Done():
			me.Gone = true
		}
	}
}

// change updates the roster and wakes its waiters.
func (r *Room) change(f func(roster) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f(r.roster) {
		close(r.changed)
		r.changed = make(chan struct{})
	}
}
