package weblink

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

const (
	// reportProtocol carries one report from a host to a sender, as JSON. The sender confirms it by closing the stream.
	reportProtocol = "/p2pnode/web-visits/1"
	// reportDelay gathers the changes of a link into one report.
	reportDelay = 500 * time.Millisecond
)

// A report replaces the earlier ones of its link.
type report struct {
	Secret ticket.Secret `json:"secret"`
	Visits []site.Visit  `json:"visits"`
}

// A reporter tells a sender of the visits of one link.
type reporter struct {
	o      Options
	ticket ticket.Ticket
	visits site.Visits

	unsent atomic.Bool // the sender lacks a change
	busy   atomic.Bool // a report is scheduled or on its way
}

func newReporter(o Options, t ticket.Ticket) *reporter {
	r := &reporter{o: o, ticket: t}
	r.visits.Changed = func() {
		r.unsent.Store(true)
		r.schedule()
	}
	return r
}

// schedule starts a report if one is needed. A failed one is repeated at the next change or renewal of the lease.
func (r *reporter) schedule() {
	if !r.unsent.Load() || r.busy.Swap(true) {
		return
	}
	time.AfterFunc(reportDelay, func() {
		r.unsent.Store(false)
		err := r.send()
		r.busy.Store(false)
		if err != nil {
			r.unsent.Store(true)
			return
		}
		r.schedule()
	})
}

func (r *reporter) send() error {
	ctx, call, err := r.o.Life.Admit(context.Background())
	if err != nil {
		return err
	}
	defer call.End(nil)
	ctx, cancel := context.WithTimeout(ctx, streamTime)
	defer cancel()
	_, err = r.o.askSender(ctx, r.ticket.Peer.ID, reportProtocol, report{r.ticket.Secret, r.visits.List()}, 1)
	return err
}

// takeReport accepts a report only from the host of its link.
func (s *Sender) takeReport(_ context.Context, from peer.ID, news report) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, known := s.records[KeyOf(news.Secret, from)]
	if !known {
		return nil, errNotHosted
	}
	if len(news.Visits) > site.VisitsMax || slices.ContainsFunc(news.Visits, site.Visit.IsMalformed) {
		return nil, errors.New("malformed report")
	}
	r.reported = news.Visits
	s.records[r.name()] = r
	return nil, nil
}

// A Link describes a valid link to its sender.
type Link struct {
	Root   cid.Cid
	Ticket string  // its ID
	Host   peer.ID // empty for the local network
	URL    string  // only the path, unless the origin of a host is known
	Visits []site.Visit
}

// Links returns the valid links, oldest first.
func (s *Sender) Links() (links []Link) {
	for _, r := range s.all() {
		t, valid := s.o.Holders.Own(r.Secret)
		if !valid {
			continue
		}
		l := Link{Root: t.Root, Ticket: r.Secret.ID(), Host: r.Host, URL: site.Path(r.name()), Visits: r.visits.List()}
		if r.Host != "" {
			l.URL = r.Origin + site.Path(KeyOf(r.Secret, s.o.ID))
			l.Visits = s.visitsAtHost(r)
		}
		links = append(links, l)
	}
	return links
}

// visitsAtHost counts the downloads at a lost host as stopped.
func (s *Sender) visitsAtHost(r Record) []site.Visit {
	visits := slices.Clone(r.reported)
	for i, v := range visits {
		if v.State == site.Running && !redial.Connected(s.o.Host, r.Host) {
			visits[i].State = site.Stopped
		}
	}
	return visits
}
