package scenario

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// The goals of downloads.
const (
	ticketsArrivedMin   = 0.98
	ticketFirstByteMax  = 10 // seconds, the median
	contentFirstByteMax = 6
	routerEntriesMax    = 100
)

// A failed hole punch adds 6 s to a download of about 4, and three in ten fail. So the median of 20 downloads misses
// contentFirstByteMax in some runs, and can be that of a second punch.
const (
	contentFirstByteRecorded = 6.7
	contentFirstByteNoise    = 0.5
)

// The busier of two senders takes about 70 entries in its router in the first minute, but more than routerEntriesMax
// in one run of twenty. The record is the highest of 58 runs.
const (
	routerEntriesRecorded = 129
	routerEntriesNoise    = 0.15
)

// trialPause separates two trials, so that they meet different moments of the churn.
const trialPause = 10 * time.Second

// tryTickets models share --internet at some homes, and get at others after the tickets' relays have gone.
func (s *internetRun) tryTickets(ctx context.Context) error {
	var tickets []string
	entries := 0
	for range s.owners {
		firstMinute := time.After(time.Minute)
		p, access, err := s.arrive(ctx, dht.NetworkDefault, s.home)
		if err != nil {
			return err
		}
		ticket, err := shareWithInternet(ctx, p)
		if err != nil {
			return err
		}
		tickets = append(tickets, ticket)
		<-firstMinute
		entries = max(entries, access.Flows())
		s.Measure.Add("relays_gone", s.Net.Age(), p.Number(), float64(s.public.DropRelays(p.ID())))
	}
	s.atMostOrRecorded("router_entries", float64(entries), routerEntriesMax, routerEntriesRecorded, routerEntriesNoise)
	time.Sleep(s.age)
	median, err := s.fetchAll(ctx, dht.NetworkDefault, ticketsArrivedMin, func(trial int, n *node.Node) (cid.Cid, error) {
		opened, err := n.OpenTicket(ctx, tickets[trial%len(tickets)])
		return opened.Cid, err
	})
	if err != nil {
		return err
	}
	s.atMost("median_first_byte_s", median, ticketFirstByteMax)
	return nil
}

// shareWithInternet returns a ticket that names relays.
func shareWithInternet(ctx context.Context, p *sim.Peer) (ticket string, _ error) {
	o := node.AddOptions{Share: &node.ShareOptions{Internet: true}, Ticket: func(text string) { ticket = text }}
	_, err := p.Node().Add(ctx, strings.NewReader(p.String()), o)
	if err == nil && len(p.Node().Relays()) == 0 { // a node waits for them only if the real machine has a default route
		time.Sleep(trialPause)
		_, err = p.Node().Add(ctx, strings.NewReader(p.String()), o)
	}
	return ticket, err
}

// tryProviders models get CID from a provider at home, whose record lies among those of many providers that have left.
func (s *internetRun) tryProviders(ctx context.Context) error {
	owners, err := s.startOwners(ctx, s.home)
	if err != nil {
		return err
	}
	roots := make([]cid.Cid, s.Peers)
	for i := range roots {
		if roots[i], err = running[sharer](owners[i%len(owners)]).Add(ctx, strings.NewReader(fmt.Sprint("page ", i)), 0); err != nil {
			return err
		}
	}
	time.Sleep(s.age)
	median, err := s.fetchAll(ctx, dht.NetworkPublic, 1, func(trial int, _ *node.Node) (cid.Cid, error) {
		for i := range s.Int("former") {
			s.public.AddFormerProvider(roots[trial].Hash(), i < portion(s.Share("former_addrs"), s.Int("former")))
		}
		return roots[trial], nil
	})
	if err != nil {
		return err
	}
	s.atMostOrRecorded("median_first_byte_s", median, contentFirstByteMax, contentFirstByteRecorded, contentFirstByteNoise)
	return nil
}

// fetchAll has one new home after the other fetch a block, as the command get would, and leave. It returns the
// median time to the first byte, in seconds.
func (s *internetRun) fetchAll(ctx context.Context, network string, arrivedMin float64, want func(trial int, n *node.Node) (cid.Cid, error)) (median float64, _ error) {
	arrived := 0
	for trial := range s.Peers {
		began := time.Now()
		p, access, err := s.arrive(ctx, network, s.home)
		if err != nil {
			return 0, err
		}
		c, err := want(trial, p.Node())
		if err == nil {
			err = fetchPatiently(ctx, p.Node(), c)
		}
		if err == nil {
			arrived++
			s.Measure.Add("first_byte_s", s.Net.Age(), p.Number(), time.Since(began).Seconds())
		} else {
			s.Logf("%s fails after %v: %v", p, time.Since(began), err)
		}
		s.Measure.Add("receiver_router_entries", s.Net.Age(), p.Number(), float64(access.Flows()))
		if err := p.Stop(); err != nil {
			return 0, err
		}
		time.Sleep(trialPause)
	}
	s.atLeast("arrived_share", share(arrived, s.Peers), arrivedMin)
	return s.Measure.Summarize("first_byte_s").P50, nil
}

func fetchPatiently(ctx context.Context, n *node.Node, c cid.Cid) error {
	ctx, cancel := context.WithCancel(node.WithWait(ctx, time.Hour)) // the default of --wait
	defer cancel()
	_, err := n.Session(ctx).Get(ctx, c)
	return err
}
