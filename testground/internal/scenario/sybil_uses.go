package scenario

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	// useLead is the time that a sender's records have to spread, and useTimeMax a receiver's patience.
	useLead    = 30 * time.Second
	useTimeMax = time.Minute
	// peersPerTrial limits the trials at a time, so that moving senders do not amount to churn.
	peersPerTrial = 10
)

// useTrial is one attempt to transfer something from one honest peer to another.
type useTrial struct {
	run      *sybilRun
	from, to *sim.Peer
	label    string // unique among the trials
}

// tryUses measures the success of users' operations. Tickets come last, because their senders' moves change the
// network.
func (s *sybilRun) tryUses(ctx context.Context, g *goals) error {
	if s.uses == 0 {
		return nil
	}

	for _, use := range []struct {
		name string
		try  func(useTrial, context.Context) error
	}{{"fetch", useTrial.fetch}, {"name", useTrial.name}, {"topic", useTrial.topic}, {"ticket", useTrial.ticket}} {
		passed := 0
		for done := 0; done < s.uses; {
			trials := s.drawTrials(min(s.uses-done, max(1, s.Peers/peersPerTrial)))
			errs := make([]error, len(trials))
			var tasks sync.WaitGroup
			for i, t := range trials {
				t.label = fmt.Sprintf("%s-%d-%s", use.name, done+i, t.from.ID())
				tasks.Go(func() { errs[i] = use.try(t, ctx) })
			}
			tasks.Wait()

			// A failed trial only lowers the share, unless the run has ended or the sender has not come back from its
			// move.
			for i, t := range trials {
				switch {
				case ctx.Err() != nil || !t.from.Runs():
					return cmp.Or(ctx.Err(), errs[i])
				case errs[i] != nil:
					s.Logf("%s from %s to %s: %v", use.name, t.from, t.to, errs[i])
				default:
					passed++
				}
			}
			done += len(trials)
		}
		g.atLeast(use.name+"_share", share(passed, s.uses), foundMin)
	}
	return nil
}

// drawTrials returns up to count trials without a common peer. Bootstrap peers are found without the
// DHT, and a sender behind NAT would need a relay, so neither takes part.
func (s *sybilRun) drawTrials(count int) (trials []useTrial) {
	for free := s.draw(s.ordinary(), s.Peers); len(trials) < count && len(free) >= 2; free = free[:len(free)-1] {
		i := slices.IndexFunc(free, func(p *sim.Peer) bool { return !s.natted[p] })
		if i < 0 {
			break
		}
		from := free[i]
		free = without(free, from)
		trials = append(trials, useTrial{run: s, from: from, to: free[len(free)-1]})
	}
	return trials
}

// receive runs the receiver's part, without a connection to the sender at its start.
func (t useTrial) receive(ctx context.Context, do func(context.Context) error) error {
	if err := errors.Join(t.from.Node().Disconnect(t.to.ID()), t.to.Node().Disconnect(t.from.ID())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, useTimeMax)
	defer cancel()
	return do(ctx)
}

func (t useTrial) add(ctx context.Context, o node.AddOptions) (content, error) {
	root, err := t.from.Node().Add(ctx, strings.NewReader(t.label), o)
	return content{root.Cid, sha256.Sum256([]byte(t.label)), len(t.label)}, err
}

func (t useTrial) fetch(ctx context.Context) error {
	c, err := t.add(ctx, node.AddOptions{})
	if err != nil {
		return err
	}
	time.Sleep(useLead)
	return t.receive(ctx, func(ctx context.Context) error { return t.run.read(ctx, t.to, c) })
}

func (t useTrial) name(ctx context.Context) error {
	const oldest, newest = "/ipfs/bafkqaaa/oldest", "/ipfs/bafkqaaa/newest"
	key, err := t.from.Node().GenerateKey(ctx, t.label, node.KeyOptions{})
	if err != nil {
		return err
	}
	for _, value := range []string{oldest, newest} {
		if _, err := t.from.Node().PublishName(ctx, value, node.PublishOptions{Key: t.label}); err != nil {
			return err
		}
		time.Sleep(useLead)
	}
	return t.receive(ctx, func(ctx context.Context) error {
		value, err := t.to.Node().ResolveName(ctx, key.Name, node.ResolveOptions{})
		if err == nil && value != newest {
			err = fmt.Errorf("resolve %s: got %s, want %s", key.Name, value, newest)
		}
		return err
	})
}

// topic is the trial of pubsub. It succeeds if a message reaches a subscriber that starts without a connection to the
// publisher.
func (t useTrial) topic(ctx context.Context) error {
	var sender sync.WaitGroup
	defer sender.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sender.Go(func() {
		for range t.from.Node().Subscribe(ctx, t.label, nil) { // it is a member while the loop runs
		}
	})
	time.Sleep(useLead)
	return t.receive(ctx, func(ctx context.Context) error {
		sender.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) { // a message before the two have met is lost
				_, _ = t.from.Node().PublishMessage(ctx, t.label, []byte(t.label))
			}
		})
		for _, err := range t.to.Node().Subscribe(ctx, t.label, nil) {
			return err
		}
		return errors.New("subscription ended without a message")
	})
}

func (t useTrial) ticket(ctx context.Context) error {
	var ticket string
	c, err := t.add(ctx, node.AddOptions{Share: &node.ShareOptions{}, Ticket: func(text string) { ticket = text }})
	if err != nil {
		return err
	}
	time.Sleep(useLead)
	if err := t.moveSender(ctx); err != nil {
		return err
	}
	return t.receive(ctx, func(ctx context.Context) error {
		if _, err := t.to.Node().OpenTicket(ctx, ticket); err != nil {
			return err
		}
		return t.run.read(ctx, t.to, c)
	})
}

// moveSender restarts the sender at a new address. The two are cut off from each other while it rejoins,
// or it would dial the receiver and so give that address away.
func (t useTrial) moveSender(ctx context.Context) error {
	if err := t.from.Stop(); err != nil {
		return err
	}
	time.Sleep(rebootTime)
	if err := t.from.Move(); err != nil {
		return err
	}
	from, to := t.from.Number()+1, t.to.Number()+1 // all others are in group 0, or in their own
	t.from.SetGroup(from)
	t.to.SetGroup(to)
	t.run.Net.Fabric().SetCut(from, to, fabric.Drop)
	defer t.run.Net.Fabric().SetCut(from, to, fabric.Open)
	if err := t.run.startHonest(ctx, t.from); err != nil {
		return err
	}
	time.Sleep(2 * useLead)
	return nil
}
