//go:build campaign

package model

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	tickets "github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// briefLife is the life of a ticket that expires: many steps, or one wait.
	briefLife = time.Minute
	// sweepTime is how long a node may take to remove an expired share. A share that needs no proof is
	// served until then.
	sweepTime = time.Second
	// recordTime is how long a download runs before the node has recorded it, with a margin.
	recordTime = 600 * time.Millisecond
	// slowUplink lets a file take seconds, in bits/s. A slow downlink would leave a queue behind.
	slowUplink = 40_000
)

// kind is the audience of a ticket.
type kind int

const (
	private kind = iota // peers that prove the ticket
	public              // anyone; the CID is announced
)

// grant is what a repo knows of a ticket.
type grant int

const (
	granted grant = iota + 1
	withdrawn
	// doubtful promises neither success nor failure. The ticket came from a backup that lacked blocks of
	// its file, or that predates its withdrawal.
	doubtful
)

type ticket struct {
	file     *file
	kind     kind
	text, id string
	share    cid.Cid // the root of file, or the key of a live share
	live     string  // see node.ShareOptions
	expires  time.Time
	opened   bool // by the holder, who may prove it from then on
	ended    bool // the owner has withdrawn or lost it at some time

	link, hostedLink string // for browsers; may be empty
}

func (t *ticket) expired() bool { return t.endsWithin(0) }
func (t *ticket) swept() bool   { return t.endsWithin(-sweepTime) }

func (t *ticket) endsWithin(d time.Duration) bool {
	return !t.expires.IsZero() && !time.Now().Add(d).Before(t.expires)
}

// usable reports whether t is live, and stays so for the length of a step.
func (w *world) usable(t *ticket) bool {
	return w.owner.grants[t] == granted && !t.endsWithin(briefLife/3)
}

func (w *world) dead(t *ticket) bool {
	g := w.owner.grants[t]
	return t.expired() || g != granted && g != doubtful
}

// ticketFor returns the oldest ticket for f that matches, or nil.
func (w *world) ticketFor(f *file, matches func(*ticket) bool) *ticket {
	if i := slices.IndexFunc(w.tickets, func(t *ticket) bool { return t.file == f && matches(t) }); i >= 0 {
		return w.tickets[i]
	}
	return nil
}

// ticketed returns the blocks of all files that were ever shared, or about to be.
func (w *world) ticketed() pieces {
	all := maps.Clone(w.unissued)
	for _, t := range w.tickets {
		all.add(t.file.blocks...)
	}
	return all
}

func share(k kind, life time.Duration) func(*member, *file) {
	return func(m *member, f *file) {
		t := &ticket{file: f, kind: k, share: f.root}
		if life > 0 {
			t.expires = time.Now().Add(life).Truncate(time.Second)
		}
		m.addFile(f, node.AddOptions{Share: &node.ShareOptions{Name: f.name(), Expires: t.expires, Public: k == public}})
		m.noteIssued(t)
	}
}

func (m *member) noteIssued(t *ticket) {
	var err error
	t.text, err = m.node.Ticket(m.ctx(), t.share)
	must(err, "make a ticket for %s", t.file)
	m.tickets, m.grants[t] = append(m.tickets, t), granted
	parsed, err := tickets.Parse(t.text)
	must(err, "parse the ticket")
	t.id = parsed.Secret.ID()
	m.secrets = append(m.secrets, secret{"the secret of a ticket", parsed.Secret[:]})
}

func shared(m *member, f *file) bool { return m.ticketFor(f, m.usable) != nil }

func withdraw(m *member, f *file) {
	t := m.ticketFor(f, m.usable)
	if _, err := m.node.Withdraw(m.ctx(), t.text); !m.mayBeStuck() {
		must(err, "withdraw a ticket for %s", f)
	}
	m.grants[t], t.ended = withdrawn, true
}

func unshare(m *member, f *file) {
	share := m.ticketFor(f, m.usable).share
	if err := m.node.Unshare(m.ctx(), share); !m.mayBeStuck() {
		must(err, "unshare %s", f)
	}
	for t, g := range m.grants {
		if t.share == share && g == granted {
			m.grants[t], t.ended = withdrawn, true
		}
	}
}

// checkTickets checks that a node lists its live tickets, and no dead one.
func (w *world) checkTickets(n *node.Node, grants map[*ticket]grant, i invariant, who string) {
	for t, g := range grants {
		list, err := n.Tickets(w.ctx(), t.share)
		if !errors.Is(err, node.ErrNotShared) {
			require(err, i, "list the tickets of %s", who)
		}
		at := slices.IndexFunc(list, func(x node.IssuedTicket) bool { return x.ID == t.id })
		switch {
		case g == withdrawn || t.expired():
			if at >= 0 {
				violate(deadTicketFails, "%s lists a dead ticket for %s", who, t.file)
			}
		case g == granted:
			if at < 0 || list[at].Name != t.file.name() || !list[at].Expires.Equal(t.expires) {
				violate(i, "%s lacks a ticket for %s, or its name or expiry: %+v", who, t.file, list)
			}
		}
	}
}

func wait(*member, *file) { time.Sleep(briefLife) }

// offered reports whether the owner has f intact, for a ticket or in public.
func offered(m *member, f *file) bool {
	return !m.owner.damaged.touches(f) && (shared(m, f) || m.owner.pins[f])
}

// prepareGet opens a live ticket for f if there is one.
func (m *member) prepareGet(f *file) {
	t := m.ticketFor(f, m.usable)
	if t != nil {
		_, err := m.node.OpenTicket(m.ctx(), t.text)
		must(err, "open a live ticket for %s", f)
		t.opened = true
	}
	m.receive(f, t)
}

// receive notes the audience of the blocks that a get may bring. Those that the owner serves to anyone
// are no secret here either.
func (m *member) receive(f *file, t *ticket) {
	for _, p := range f.blocks {
		m.open[p] = m.open[p] || m.owner.open[p]
	}
	if t == nil || t.kind != private {
		m.publish(f)
	}
}

// openTree starts a get.
func openTree(ctx context.Context, n *node.Node, f *file) (*node.Tree, error) {
	tree, err := n.Get(ctx, f.path())
	if err != nil {
		return nil, err
	}
	if _, err := tree.Next(); err != nil {
		tree.Close()
		return nil, err
	}
	return tree, nil
}

// readTree reads the entries of a get, until it has limit bytes.
func readTree(tree *node.Tree, limit int) (data []byte, err error) {
	for err == nil {
		var more []byte
		more, err = io.ReadAll(io.LimitReader(tree, int64(limit-len(data))))
		if data = append(data, more...); err != nil || len(data) == limit {
			return data, err
		}
		_, err = tree.Next()
	}
	if err == io.EOF {
		err = nil
	}
	return data, err
}

// download reads all of f.
func (w *world) download(n *node.Node, f *file, limit time.Duration) error {
	ctx, cancel := w.within(limit)
	defer cancel()
	tree, err := openTree(ctx, n, f)
	if err != nil {
		return err
	}
	defer tree.Close()
	data, err := readTree(tree, math.MaxInt)
	if err == nil && !bytes.Equal(data, f.data()) {
		violate(keptIsReadable, "a get of %s returns other bytes", f)
	}
	return err
}

func get(m *member, f *file) {
	m.prepareGet(f)
	must(m.download(m.node, f, patience), "get %s", f)
	delete(m.downloads, f)
}

func revoked(m *member, f *file) bool { return m.ticketFor(f, m.dead) != nil }

// getDead uses a withdrawn or expired ticket with its date removed, so that the issuer has to refuse it.
func getDead(m *member, f *file) {
	t := m.ticketFor(f, m.dead)
	undated, err := tickets.Parse(t.text)
	must(err, "parse the ticket")
	undated.Expires = time.Time{}
	collect(m, f)
	allowed := m.present(f)
	for _, other := range m.tickets {
		if other.opened && !m.dead(other) {
			allowed.add(other.file.blocks...)
		}
	}
	m.receive(f, t)
	delete(m.downloads, f)
	if _, err = m.node.OpenTicket(m.ctx(), undated.String()); err == nil {
		if t.live != "" {
			violate(deadTicketFails, "the holder got a head")
		}
		t.opened = true
		err = m.download(m.node, f, denialTime)
	}
	m.settle()
	for _, p := range f.blocks {
		if m.has(p) && !allowed[p] && !m.owner.open[p] {
			violate(deadTicketFails, "the holder got %s", p)
		}
	}
	if err != nil {
		m.seen[seenRefusal]++
	}
}

// foreign reports whether f is shared privately, and the holder has neither its root nor a ticket for it.
func foreign(m *member, f *file) bool {
	root := rootBlock(f)
	return shared(m, f) && !m.owner.open[root] && !m.damaged[root] && !m.has(root) &&
		!slices.ContainsFunc(m.tickets, func(t *ticket) bool { return t.opened && t.file.holds(f) })
}

// getForeign asks for f by its CID, right after the holder has proven a ticket for another file.
func getForeign(m *member, f *file) {
	if i := slices.IndexFunc(m.files, func(g *file) bool { return !g.holds(f) && fetchable(m, g) && shared(m, g) }); i >= 0 {
		get(m, m.files[i])
	}
	m.known.add(rootBlock(f)) // the holder asks everyone
	if err := m.download(m.node, f, denialTime); err == nil || m.has(rootBlock(f)) {
		violate(ticketIsConfined, "the holder got the root of %s", f)
	}
}

// fetchable reports whether a get of f has blocks to fetch.
func fetchable(m *member, f *file) bool {
	return offered(m, f) && !m.damaged.touches(f) && !m.has(lastBlock(f))
}

// hasNodes reports whether the nodes of f are here, so that its root reaches every leaf.
func (m *member) hasNodes(f *file) bool {
	return !slices.ContainsFunc(f.blocks, func(p *piece) bool { return len(p.children) > 0 && !m.has(p) })
}

// ending is how a get is interrupted.
type ending int

const (
	cancelled ending = iota
	killed
)

// interrupt ends a get soon after its first blocks have arrived.
func interrupt(how ending) func(*member, *file) {
	return func(m *member, f *file) {
		m.prepareGet(f)
		before := len(m.present(f))
		m.owner.nic.SetLine(fabric.Line{Up: slowUplink})
		ctx, cancel := m.within(patience)
		defer cancel()
		tree, err := openTree(ctx, m.node, f)
		must(err, "get %s", f)
		defer tree.Close()
		read := make(chan error, 1)
		go func() { // it never sees the end; Close stops it
			_, err := readTree(tree, len(f.data())-1)
			read <- err
		}()
		for len(m.present(f)) == before || !m.hasNodes(f) {
			must(ctx.Err(), "get the start of %s", f)
			select {
			case err := <-read:
				must(err, "read the start of %s", f)
			default:
			}
			m.settle()
		}
		time.Sleep(recordTime)
		arrived := m.present(f)
		m.downloads[f] = arrived
		if len(arrived) < len(f.blocks) {
			m.seen[seenPartial]++
		}
		if how == killed {
			kill(m, f)
		}
		tree.Close()
		m.owner.nic.SetLine(fabric.Line{})
		// A frame that has begun occupies the uplink. It would delay answers to the stranger into a later step, where
		// they would be judged by another audience.
		time.Sleep(time.Duration(len(f.data())) * 8 * time.Second / slowUplink)
	}
}
