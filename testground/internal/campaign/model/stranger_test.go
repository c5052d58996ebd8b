//go:build campaign

package model

import (
	"net/netip"
	"regexp"
	"strings"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// secret is a byte string that the stranger must not receive.
type secret struct {
	what  string
	bytes []byte
}

// outsider is the stranger. It runs two nodes, because an answer may repeat the CID that was asked for.
// The listener names nothing private, so any such CID that reaches it is a leak; it is the members'
// bootstrap peer and DHT server, and joins every topic that it hears of. The asker is given the CIDs.
type outsider struct {
	*world
	listener, asker *node.Node
	heard, answered tap
	topicName       *regexp.Regexp
	topics          map[string]bool
}

func (s *outsider) start() {
	s.topicName, s.topics = regexp.MustCompile(`crdt/[0-9a-f]{64}`), make(map[string]bool)
	s.listener = s.openNode("20.3.0.1", networkName, &s.heard)
	// The asker is connected to both members. In their DHT it would search for every CID at every step.
	s.asker = s.openNode("20.4.0.1", "elsewhere", &s.answered)
	s.join("small talk") // a node in no topic speaks no gossip
}

func (s *outsider) openNode(ip, network string, t *tap) *node.Node {
	addr := netip.MustParseAddr(ip)
	o := s.networked(addr, t.transport(s.fabric.NIC(addr, fabric.Line{})))
	o.Network = network
	n, err := node.Open(s.ctx(), o)
	must(err, "open the stranger")
	return n
}

func (s *outsider) join(name string) {
	topic, err := s.listener.Gossip().Join(name, nil)
	must(err, "join a topic")
	_, err = topic.Subscribe()
	must(err, "subscribe to a topic")
	s.topics[name] = true
}

// listen searches all that the members have sent to the listener.
func (s *outsider) listen() {
	for _, r := range s.heard.drain() {
		if r.from == s.asker.ID() {
			continue
		}
		s.search(r, strangerHearsNone)
		for _, p := range s.blocks {
			switch named := r.contains(p.digest()) || r.contains([]byte(p.Cid().String())); {
			case named && !s.known[p]:
				violate(strangerHearsNone, "the %s sent the CID of %s over %s", s.nameOf(r.from), p, r.protocol())
			case named && strings.Contains(r.protocol(), "/kad/"):
				s.seen[seenRecord]++
			}
		}
		for _, name := range s.topicName.FindAll(r.data[r.fresh:], -1) {
			if !s.topics[string(name)] {
				s.join(string(name))
				s.seen[seenTopic]++
			}
		}
	}
}

// search looks for secrets, and for the bytes of blocks that no member may serve.
func (s *outsider) search(r recording, i invariant) {
	for _, x := range s.secrets {
		if r.contains(x.bytes) {
			violate(i, "the %s sent %s over %s", s.nameOf(r.from), x.what, r.protocol())
		}
	}
	for _, p := range s.blocks {
		if !s.servable(r.from, p) && r.contains(p.RawData()) {
			violate(i, "the %s sent %s over %s", s.nameOf(r.from), p, r.protocol())
		}
	}
}

// sender returns the member with an ID, or nil.
func (s *outsider) sender(id peer.ID) *member {
	for _, m := range s.members() {
		if m.node.ID() == id {
			return m
		}
	}
	return nil
}

func (s *outsider) nameOf(id peer.ID) string {
	if m := s.sender(id); m != nil {
		return m.name
	}
	return stranger
}

func (s *outsider) servable(from peer.ID, p *piece) bool {
	m := s.sender(from)
	return m == nil || m.open[p]
}

// ask requests every shared block that a member must withhold: by CID over bitswap, and each root
// as a DAG over the swarm protocol. Neither the block nor a HAVE may come from that member.
func (s *outsider) ask() {
	ctx, cancel := s.within(settleTime)
	defer cancel()
	var wanted []cid.Cid
	var asking sync.WaitGroup
	ticketed := s.ticketed()
	for _, p := range s.blocks {
		if ticketed[p] && !(s.owner.open[p] && s.holder.open[p]) && !s.owner.damaged[p] && !s.holder.damaged[p] {
			wanted = append(wanted, p.Cid())
		}
	}
	s.asker.Session(ctx).Prefetch(ctx, wanted...)
	for _, f := range s.files {
		if root := f.blocks[0]; ticketed[root] && !s.owner.open[root] && !s.holder.open[root] {
			asking.Go(func() {
				session := s.asker.Session(ctx)
				session.FetchDAG(f.root, exchange.FetchOptions{})
				session.Get(ctx, f.root) // the tap has the outcome
			})
		}
	}
	asking.Wait()
	s.settle()
	cancel()
	s.settle()
	s.checkAnswers()
}

// checkAnswers searches what the asker was sent, and empties its store for the next step.
func (s *outsider) checkAnswers() {
	for _, r := range s.answered.drain() {
		s.search(r, strangerGetsNone)
		if !strings.Contains(r.protocol(), "/bitswap") {
			continue
		}
		r.messages(func(i int, message []byte) {
			if i < 2 {
				return
			}
			m, err := wire.Decode(message)
			must(err, "decode a bitswap message")
			for _, answer := range m.Presences {
				if p := s.find(answer.Cid); answer.Have && p != nil && !s.servable(r.from, p) {
					violate(strangerGetsNone, "the %s sent HAVE for %s", s.nameOf(r.from), p)
				}
			}
		})
	}
	_, err := s.asker.GC(s.ctx(), node.GCOptions{})
	must(err, "empty the stranger's store")
}

func published(m *member, f *file) bool { return m.pins[f] && !m.damaged.touches(f) }

// fetch shows that the asker's requests work where they may.
func fetch(m *member, f *file) {
	must(m.download(m.stranger.asker, f, patience), "get the public %s as the stranger", f)
	m.settle()
	m.stranger.checkAnswers()
}
