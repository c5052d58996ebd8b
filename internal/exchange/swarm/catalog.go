package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file makes the machine the fetch.Catalog: a download and the peers that fetch from us share one numbered DAG.

// Begin attaches a download to its DAG.
func (m *Machine) Begin(download *fetch.Download) {
	if d := m.dags[download.Key()]; d != nil && d.mayBeStale(download) {
		m.forget(d)
	}

	d := m.dag(download.Key())
	d.download, d.dropped = download, make(map[int]bool)
	switch d.state {
	case dagKnown:
		download.Know(d.leaves, d.number, d.have)
		for _, l := range d.links {
			l.reportLeecher()
		}
	case dagAsked, dagWaiting: // all of it may be here
		m.becomeLoading(d, nil)
	}
}

// mayBeStale reports whether a new download should ask the store again about an idle DAG, since a store need not
// report what it removes. Reads on demand are too frequent for that, unless all leaves seem to be here.
func (d *dag) mayBeStale(download *fetch.Download) bool {
	isIdle := d.state == dagKnown && len(d.links) == 0
	return isIdle && (!download.IsOnDemand() || d.have.Count() == len(d.leaves))
}

// End closes the channels of a download. The DAG and the peers' channels remain for serving.
func (m *Machine) End(download *fetch.Download) {
	d := m.dags[download.Key()]
	for _, l := range slices.Clone(d.links) {
		m.confirm(l)
		l.Close()
		l.supplier, l.mine = nil, outChannel{}
		if l.theirs.state == channelClosed {
			m.unlink(l)
		}
	}
	d.download, d.dropped, d.load.pushed = nil, nil, nil
	m.prune()
}

// Reload asks the store again once the missing node has arrived by CID, if swarm peers are waiting.
func (m *Machine) Reload(download *fetch.Download) {
	d := m.dags[download.Key()]
	waits := func(l *link) bool { return l.theirs.isPending() || l.mine.state == channelOpen }
	if d.load.unblocked && slices.ContainsFunc(d.links, waits) {
		d.load.unblocked = false
		m.becomeLoading(d, nil)
	}
}

// Reconsider applies a change of the peers that a download permits to the channels that they have opened.
func (m *Machine) Reconsider(download *fetch.Download) {
	d := m.dags[download.Key()]
	for _, l := range slices.Clone(d.links) {
		m.reconsiderLink(l)
	}
	for _, r := range m.order {
		r.refusals = slices.DeleteFunc(r.refusals, func(x refusal) bool { return x.key == d.key && m.liftRefusal(r, x) })
	}
}

// DropTail gives the peers that pull a tail the rest from the store, or else a Miss.
func (m *Machine) DropTail(download *fetch.Download, leaf int) {
	d := m.dags[download.Key()]
	if !d.have.Has(leaf) {
		d.stock.PutTail(leaf, d.stock.Size(leaf), 0)
	}

	for _, l := range d.links {
		l.dropUnproven(leaf)
		if d.have.Has(leaf) {
			l.queue.Unpark(leaf)
		} else {
			m.miss(l, frame.MissGone, l.queue.Remove(func(i int) bool { return i == leaf }))
		}
	}
}
