//go:build campaign

package model

import (
	"bytes"
	"fmt"
	"iter"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// Between steps a live share has the same file, so all operations on tickets apply to it.
func liveOperations() []operation {
	return []operation{
		{"share-live", 2, []string{owner}, anyFile, shareLive(0)},
		{"share-live-briefly", 1, []string{owner}, anyFile, shareLive(briefLife)},
		{"follow", 2, []string{holder}, func(m *member, f *file) bool { return m.liveTicket(f) != nil }, follow},
	}
}

func (w *world) liveTicket(f *file) *ticket {
	return w.ticketFor(f, func(t *ticket) bool { return t.live != "" && w.usable(t) })
}

func shareLive(life time.Duration) func(*member, *file) {
	return func(m *member, f *file) {
		t := &ticket{file: f, live: fmt.Sprint("live-", m.next())}
		if life > 0 {
			t.expires = time.Now().Add(life).Truncate(time.Second)
		}
		first := t.live + "-before-its-move"
		m.publishDraft(node.ShareOptions{Live: first, Name: f.name(), Expires: t.expires})
		must(adapter.Of(m.node).SetExclusions(m.ctx(), first, t.exclusions()), "record exclusions")
		must(adapter.Of(m.node).MoveLive(m.ctx(), first, t.live), "move the live share")
		m.secrets = append(m.secrets, secret{"the exclusions of a live share", []byte(t.exclusions())})
		m.addFile(f, node.AddOptions{Share: &node.ShareOptions{Live: t.live, Update: true}})
		s, err := adapter.Of(m.node).FindLive(m.ctx(), t.live)
		must(err, "find the live share of %s", f)
		t.share = s.Cid
		m.secrets = append(m.secrets, secret{"the key of a live share", s.Cid.Hash()})
		m.noteIssued(t)
	}
}

func (t *ticket) exclusions() string { return "the excluded paths of " + t.live }

// checkExclusions checks that the publisher of each live share would get its exclusions back.
func (w *world) checkExclusions(n *node.Node, grants map[*ticket]grant, who string) {
	for t, g := range grants {
		if t.live == "" || g != granted || t.expired() {
			continue
		}
		if got, err := adapter.Of(n).Exclusions(w.ctx(), t.live); got != t.exclusions() {
			violate(exclusionsStay, "%s has %q for %s: %v", who, got, t.file, err)
		}
	}
}

// publishDraft publishes a version of which the stranger must learn nothing.
func (m *member) publishDraft(o node.ShareOptions) cid.Cid {
	data := fmt.Append(nil, "the draft of a live share, number ", m.next())
	link, err := m.node.Add(m.ctx(), bytes.NewReader(data), node.AddOptions{Share: &o})
	must(err, "publish a version")
	m.secrets = append(m.secrets, secret{"a version", data}, secret{"the CID of a version", link.Cid.Hash()}, secret{"a head", []byte(link.Cid.String())})
	return link.Cid
}

// follow has the holder follow the owner to a draft, and back to f.
func follow(m *member, f *file) {
	t := m.liveTicket(f)
	t.opened = true
	ctx, cancel := m.within(patience)
	defer cancel()
	next, stop := iter.Pull2(m.node.Follow(ctx, t.text))
	defer stop()
	await := func(root cid.Cid) {
		var v node.Version
		for err := error(nil); v.Cid != root; must(err, "follow %s", f) {
			v, err, _ = next()
		}
		if v.Sequence <= m.sequences[t.live] {
			violate(sequenceRises, "the holder got head %d after %d", v.Sequence, m.sequences[t.live])
		}
		m.sequences[t.live] = v.Sequence
		adapter.Of(m.node).Applied(t.text, v) // a receipt names a private CID
	}
	update := node.ShareOptions{Live: t.live, Update: true}
	draft := m.owner.publishDraft(update)
	await(draft)
	_, err := m.node.Session(ctx).Get(ctx, draft)
	must(err, "read a version")
	m.owner.addFile(f, node.AddOptions{Share: &update})
	await(f.root)
}
