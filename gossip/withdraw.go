package gossip

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// withdrawDelay is the minimum time for which a topic is still advertised after this peer has left it. Many topics
// are joined again soon.
const withdrawDelay = time.Hour

// withdrawLeftTopics periodically forgets the topics that this peer has left, until ctx ends.
func (m *discoverer) withdrawLeftTopics(ctx context.Context) {
	tick := time.NewTicker(withdrawDelay)
	defer tick.Stop()
	for before := m.tracer.keys(); ; {
		if !notify.Wait(ctx, tick.C) {
			return
		}
		now := m.tracer.keys()
		if err := m.withdrawIdle(ctx, before, now); err != nil && ctx.Err() == nil {
			m.log.Warn("forget topics that were left", "err", err)
		}
		before = now
	}
}

// withdrawIdle forgets the topics that are in neither set, and notes that this peer runs.
func (m *discoverer) withdrawIdle(ctx context.Context, before, now map[topicKey]struct{}) error {
	if _, err := m.book.noteRunning(ctx, time.Now()); err != nil {
		return err
	}
	keys, err := m.book.keys(ctx)
	if err != nil {
		return err
	}
	for _, key := range keys {
		_, was := before[key]
		if _, is := now[key]; was || is {
			continue
		}
		if err := m.withdraw(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// withdraw stops advertising a topic, and then deletes its page. If it is interrupted, the page remains and causes
// another attempt.
func (m *discoverer) withdraw(ctx context.Context, key topicKey) error {
	if m.finder != nil {
		if err := m.finder.Unprovide(ctx, key.cid()); err != nil {
			return err
		}
	}
	m.mu.Lock()
	delete(m.advertised, key)
	m.mu.Unlock()
	return m.book.drop(ctx, key)
}

// Forget deletes the remembered members of a topic that this peer has left, and stops
// advertising it; published provider records expire within 48 hours. Otherwise this happens
// after one to two hours.
func (g *Gossip) Forget(ctx context.Context, topic string) (err error) {
	if err := checkName(topic); err != nil {
		return err
	}
	ctx, call, err := g.admit(ctx)
	if err != nil {
		return fmt.Errorf("forget topic %q: %w", topic, err)
	}
	defer call.End(&err)
	if err := g.discoverer.withdraw(ctx, keyOf(g.prefix+topic)); err != nil {
		return fmt.Errorf("forget topic %q: %w", topic, err)
	}
	return nil
}
