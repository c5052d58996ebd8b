// Package web is the wire state of HTTP providers. Each URL is a source of package fetch, and each of its requests is one
// Get. It has no I/O, clock or goroutine.
//
// Invariant: a URL is remembered only while a download knows it, and each Get ends in one Got or one Stop.
package web

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

const (
	// requestsMax is how many blocks are requested of a URL at a time.
	requestsMax = 16
	// patience is how long a block may take before peers are asked too. The request itself goes on.
	patience = 2 * time.Second
)

// Event is something that happened to the machine.
type Event interface{ apply(*Machine) }

// Events.
type (
	// Providers are URLs that a fetch.Find has found.
	Providers struct {
		Cid  cid.Cid
		URLs []string
	}
	// Got ends a Get: with the verified block, or else with Lacks or RetryAt, or with neither if a retry is of no use.
	Got struct {
		Seq     uint64
		Block   block.Block
		Lacks   bool
		RetryAt time.Time
	}
)

func (e Providers) apply(m *Machine) { m.providers(e) }
func (e Got) apply(m *Machine)       { m.got(e) }

// Actions.
type (
	// Get fetches a block from a URL, within limits of time and size of its own.
	Get struct {
		Seq uint64
		URL string
		Cid cid.Cid
	}
	// Stop ends a Get early.
	Stop struct{ Seq uint64 }
)

// Machine is the state of all HTTP providers. It is not safe for concurrent use.
type Machine struct {
	*machine.Core
	downloads *fetch.Scheduler
	servers   map[string]*server
	gets      map[uint64]get
	seq       uint64
}

// server is the fetch.Wantlist of a URL.
type server struct {
	m      *Machine
	url    string
	source *fetch.Source
	seqs   map[cid.Cid]uint64
}

type get struct {
	server  *server
	request *fetch.Request
}

// New returns a machine without providers.
func New(core *machine.Core, downloads *fetch.Scheduler) *Machine {
	return &Machine{Core: core, downloads: downloads, servers: make(map[string]*server), gets: make(map[uint64]get)}
}

// Handle takes an event.
func (m *Machine) Handle(e Event) { e.apply(m) }

// Prune forgets the URLs that no download knows.
func (m *Machine) Prune() {
	for _, url := range slices.Sorted(maps.Keys(m.servers)) {
		if s := m.servers[url]; !s.source.IsUsed() {
			s.source.Remove()
			delete(m.servers, url)
		}
	}
}

func (m *Machine) providers(e Providers) {
	for _, url := range e.URLs {
		s := m.servers[url]
		if s == nil {
			s = &server{m: m, url: url, source: m.downloads.AddSource(""), seqs: make(map[cid.Cid]uint64)}
			s.source.Describe(fetch.Traits{Blocks: s, Server: true, Patience: patience})
			m.servers[url] = s
		}
		s.source.Provides(e.Cid)
	}
	m.Prune()
}

func (m *Machine) got(e Got) {
	g, ok := m.gets[e.Seq]
	if !ok {
		return
	}
	g.server.end(g.request.Cid)

	switch source := g.server.source; {
	case e.Block.Cid().Defined():
		source.Deliver(e.Block)
	case e.Lacks:
		source.Lacks(g.request.Cid)
	default:
		source.Failed(g.request, e.RetryAt)
	}
}

func (s *server) end(c cid.Cid) {
	delete(s.m.gets, s.seqs[c])
	delete(s.seqs, c)
}

// Limits returns how many requests the server gets at a time.
func (s *server) Limits() (requests, size int) { return requestsMax, math.MaxInt }

// Request begins a Get.
func (s *server) Request(r *fetch.Request) {
	s.Forget(r.Cid)
	m := s.m
	m.seq++
	s.seqs[r.Cid], m.gets[m.seq] = m.seq, get{s, r}
	m.Do(Get{Seq: m.seq, URL: s.url, Cid: r.Cid})
}

// Cancel stops a Get.
func (s *server) Cancel(r *fetch.Request) (ended bool) {
	s.Forget(r.Cid)
	return true
}

// Forget stops the Get of a block, if there is one.
func (s *server) Forget(c cid.Cid) {
	if seq, ok := s.seqs[c]; ok {
		s.m.Do(Stop{Seq: seq})
		s.end(c)
	}
}

// Inquire is never called, since a server takes no inquiries.
func (*server) Inquire(cid.Cid) {}

// Conceal has nothing to do, since a Stop names no block.
func (*server) Conceal() {}
