package scenario

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// Limits that apply once all faults are healed.
const (
	// healTime is how long the network gets to recover. Dead connections are noticed within half a minute, and a
	// provide that has failed repeatedly is retried within three minutes.
	healTime = 4 * time.Minute
	// againTime is how long it may take to republish a record that few servers accepted.
	againTime = 30 * time.Second
	// healedAnswerMax is how long a fetch may then make no progress, and healedRefuseMax how soon a refusal must come.
	healedAnswerMax = time.Minute
	healedRefuseMax = 2 * time.Minute
	// healedFetches is how many files each peer looks for and fetches.
	healedFetches = 3
	// healedAsks is how many nonexistent blocks each peer requests.
	healedAsks = 4

	// Limits on the process's resources per peer, apart from the files.
	heapPeerMax      = 8 << 20 // bytes
	goroutinePeerMax = 400
	// streamsMax is how many streams an idle connection may have.
	streamsMax = 16
)

// heal ends all faults, starts all peers, and gives them time to recover.
func (m *mixed) heal(ctx context.Context) {
	m.rejoin()
	for _, w := range m.members {
		w.p.SetLine(w.home)
	}
	err := sim.Each(ctx, m.r.Net.Peers()[:len(m.members)], func(ctx context.Context, p *sim.Peer) error {
		if w := m.members[p.Number()]; w.p.Node() == nil {
			return w.start(ctx)
		}
		return nil
	})
	if err != nil {
		m.broken(nil, "start all: %w", err)
	}
	m.r.Logf("all faults are healed")
	pauseFor(ctx, healTime)
}

// checkInvariants runs the checks in turn, until one fails.
func (m *mixed) checkInvariants(ctx context.Context) {
	for _, check := range []func(context.Context){m.checkKept, m.checkFound, m.checkRefused, m.checkNews, m.checkQuiet, m.checkCosts, m.checkFair} {
		if m.failed(ctx) != nil {
			return
		}
		check(ctx)
	}
}

// each calls f for all members at once.
func (m *mixed) each(ctx context.Context, f func(context.Context, *member)) {
	_ = sim.Each(ctx, m.r.Net.Peers()[:len(m.members)], func(ctx context.Context, p *sim.Peer) error { // f reports its own errors
		f(ctx, m.members[p.Number()])
		return nil
	})
}

// checkKept: a peer still has every file that it has acknowledged, even after a garbage collection, and still provides
// it.
func (m *mixed) checkKept(ctx context.Context) {
	kept := 0
	for _, w := range m.members {
		kept += len(w.keeps())
	}

	m.each(ctx, func(ctx context.Context, w *member) {
		n, files := w.p.Node(), w.keeps()
		if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
			m.broken(w.p, "%w", err)
		}

		pins := 0
		for _, err := range n.Pins(ctx) {
			if err != nil {
				m.broken(w.p, "%w", err)
				return
			}
			pins++
		}
		if pins < len(files) {
			m.broken(w.p, "%d pins for %d acknowledged files", pins, len(files))
		}

		for _, f := range files {
			if err := f.readLocal(ctx, n.Local()); err != nil {
				m.broken(w.p, "it has lost %s: %w", f.root, err)
			}
		}

		// Records that are still pending get againTime to be published.
		s := n.Stats().DHT
		for began := time.Now(); s.Pending > 0 && time.Since(began) < againTime && pauseFor(ctx, time.Second); {
			s = n.Stats().DHT
		}
		if s.Pending > 0 {
			m.broken(w.p, "%d of %d files are not provided %v after the faults were healed", s.Pending, len(files), healTime+againTime)
		}
		if s.Provided < len(files) {
			m.broken(w.p, "it provides %d of %d acknowledged files", s.Provided, len(files))
		}
	})
	m.r.Logf("%d copies of files are kept", kept)
}

// holders lists the files, and for each the members that hold it and accept inbound connections.
func (m *mixed) holders() ([]file, map[file][]*member) {
	var files []file
	by := make(map[file][]*member)
	for _, w := range m.members {
		if w.home.NoInbound {
			continue
		}
		for _, f := range w.keeps() {
			if by[f] == nil {
				files = append(files, f)
			}
			by[f] = append(by[f], w)
		}
	}
	return files, by
}

// checkFound: every peer can find and fetch the files that reachable peers hold.
func (m *mixed) checkFound(ctx context.Context) {
	files, by := m.holders()
	if len(files) == 0 {
		return
	}

	// Draw each peer's targets beforehand. Every second file is read in parts, not as a whole.
	targets := make([][]file, len(m.members))
	parts := make(map[cid.Cid][]span)
	for i, f := range files {
		if i%2 == 0 {
			parts[f.root] = f.randomSpans(m.loadRands)
		}
	}
	for i := range targets {
		for range healedFetches {
			targets[i] = append(targets[i], one(m.loadRands, files))
		}
	}
	// Also give every file to one peer, so that none goes unchecked.
	for i, f := range files {
		targets[i%len(targets)] = append(targets[i%len(targets)], f)
	}

	m.each(ctx, func(ctx context.Context, w *member) {
		for _, f := range targets[w.p.Number()] {
			m.findOne(ctx, w, f, by[f])
			err := m.fetched(ctx, w, healedAnswerMax, "fetch "+f.root.String(), func(ctx context.Context, moved func()) error { return f.read(ctx, w.p.Node(), parts[f.root], moved) })
			if err != nil {
				m.broken(w.p, "the content of %s was unavailable: %w", by[f][0], err)
				return
			}
		}
	})
	m.r.Logf("every peer has found the others' content")
}

// findOne looks up the providers of a file, and must find one of its holders.
func (m *mixed) findOne(ctx context.Context, w *member, f file, by []*member) {
	limited, cancel := context.WithTimeout(ctx, findTimeMax)
	defer cancel()
	if slices.Contains(by, w) {
		return // a lookup does not return the peer itself
	}
	began := time.Now()
	var last error
	for info, err := range w.p.Node().FindProviders(limited, f.root) {
		last = err
		for _, h := range by {
			if info.ID == h.p.ID() {
				m.r.Measure.Add("find_time_s", m.r.Net.Age(), w.p.Number(), time.Since(began).Seconds())
				return
			}
		}
	}
	m.broken(w.p, "no provider of %s is found, not even %s, after %v: %v", f.root, by[0], time.Since(began), last)
}

// checkRefused: a request for a nonexistent block fails soon.
func (m *mixed) checkRefused(ctx context.Context) {
	for range healedAsks {
		c := nobodyHas(m.loadRands)
		m.each(ctx, func(ctx context.Context, w *member) { m.askInVain(ctx, w, c, healedRefuseMax) })
	}
}

// quietTime is how long peers get to drop the wants of finished fetches.
const quietTime = time.Minute

// checkQuiet: an idle network has no sessions, wants, lookups or queued blocks left.
func (m *mixed) checkQuiet(ctx context.Context) {
	if !pauseFor(ctx, quietTime) {
		return
	}
	for _, w := range m.members {
		s := w.p.Node().Stats()
		x, d := s.Exchange, s.DHT
		if x.Sessions > 0 || x.Wants > 0 || x.Waiting > 0 || x.UnsavedBlocks > 0 {
			m.broken(w.p, "no fetch is running, but the exchange has %d sessions, %d wants, %d waits and %d blocks to store", x.Sessions, x.Wants, x.Waiting, x.UnsavedBlocks)
		}
		if d.LookupsRunning > 0 {
			m.broken(w.p, "the network is idle, but %d lookups are running", d.LookupsRunning)
		}
		for _, t := range x.Table {
			if t.Asked > 0 || t.Wants > 0 || t.Queued > 0 {
				m.broken(w.p, "no fetch is running, but %s is asked for %d bytes; it wants %d blocks, and %d bytes are queued for it", t.Peer, t.Asked, t.Wants, t.Queued)
			}
		}
		if m.liars == 0 && x.JunkBytes > 0 {
			m.broken(w.p, "no peer lies, but it received %d unrequested bytes", x.JunkBytes)
		}
	}
}

// checkFair: the faults have caused no honest peer to be banned.
func (m *mixed) checkFair(context.Context) {
	honest := m.r.Net.Peers()[:len(m.members)]
	if err := m.r.fair(honest, honest); err != nil {
		m.broken(nil, "%w", err)
	}
}

// checkCosts: each peer's connections, streams, memory and goroutines are bounded.
func (m *mixed) checkCosts(ctx context.Context) {
	held := 0
	for _, w := range m.members {
		for _, f := range w.keeps() {
			held += f.size
		}

		conns, streams := 0, 0
		if nic, counts := w.p.NIC().(interface{ Open() (conns, streams int) }); counts {
			conns, streams = nic.Open()
		}
		at, n := m.r.Net.Age(), w.p.Number()
		m.r.Measure.Add("open_connections", at, n, float64(conns))
		m.r.Measure.Add("open_streams", at, n, float64(streams))
		if others := len(m.members) + m.liars; conns > 2*others {
			m.broken(w.p, "%d connections to %d others", conns, others)
		}
		if streams > streamsMax*max(conns, 1) {
			m.broken(w.p, "%d streams on %d idle connections", streams, conns)
		}
	}

	peers := len(m.members)
	heap, goroutines := (int(sysinfo.Heap(2))-2*held)/peers, runtime.NumGoroutine()/peers
	m.r.Measure.Add("heap_peer_bytes", m.r.Net.Age(), -1, float64(heap))
	m.r.Measure.Add("goroutines_peer", m.r.Net.Age(), -1, float64(goroutines))
	if heap > heapPeerMax {
		m.broken(nil, "%d bytes of memory per peer, more than %d", heap, heapPeerMax)
	}
	if goroutines > goroutinePeerMax {
		m.broken(nil, "%d goroutines per peer, more than %d", goroutines, goroutinePeerMax)
	}
}
