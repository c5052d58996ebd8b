package gossip

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// An announcement (IHAVE) lets a member outside the mesh ask for a message (IWANT) that its own mesh has not brought.
// Stock gossipsub announces a message three times, beginning while it is still on its way. Here it is announced once,
// after the mesh has had its chance, by three rules:
//
//   - A healthy mesh brings a message several times. One that has come only once is rare, and is announced to all.
//   - A needy member (need.go) hears of every message.
//   - A random share of the others hears of it too. A member whose mesh is all Sybils shows no need before it has heard
//     of a message that they withhold.
//
// Each holds for any number of members, so Sybils cannot crowd an honest one out. A member that has announced the
// message itself is left out, since it has it. A false claim harms only the member that makes it.

const (
	// announceRound is the time between two looks for announcements that are due.
	announceRound = 250 * time.Millisecond
	// A member ignores announcements after ten control RPCs in a second, and the answer to its request is one too.
	// This pace allows four, which leaves room for the heartbeat's.
	announceGap   = 400 * time.Millisecond
	announceBurst = 2

	// An announcement waits until the mesh has had its chance, or members would ask for messages that are on their way.
	// That takes about a hop between continents, and the time of a large message at spreadRate.
	spreadTimeMin = 150 * time.Millisecond
	spreadTimeMax = cacheTime / 2
	spreadRate    = 100_000 // bytes per second
	// offerTime is the age up to which a message is announced. pubsub must still have it when the request comes.
	offerTime = cacheTime - 2*time.Second

	// Each round draws drawnShare of the members outside the mesh, and at least drawnMin. Stock gossipsub reaches no more
	// with its three draws of a quarter, and at least six.
	drawnShare = 0.58
	drawnMin   = 14

	// recentMax limits the recent messages of one topic. A member asks for no more at once.
	recentMax = 5000
	// idSizeMax limits their IDs in bytes, since an author chooses the length of its sequence numbers.
	idSizeMax = 128
	// holdersMax limits the known holders of one message. Further ones may hear of it needlessly.
	holdersMax = 32
)

// spread says how far a message seems to have got.
type spread uint8

const (
	rare spread = iota
	common
)

// recent is a message that pubsub still has in its cache.
type recent struct {
	topic, id   string
	author, via peer.ID
	arrived     time.Time
	due         time.Time // for its announcement
	spread      spread
	holders     []peer.ID // the members that have announced it; only appended to, since copies share it
}

func (m recent) isHeldBy(p peer.ID) bool {
	return p == m.author || p == m.via || slices.Contains(m.holders, p)
}

// announcer holds the recent messages, and announces each when it is due.
type announcer struct {
	host   host.Host
	tracer *tracer
	wake   chan struct{} // holds a token while there are recent messages
	large  chan recent   // see shortcut.go
	pace   *rate.Limiter

	mu     sync.Mutex                    // guards recent
	recent map[string]map[string]*recent // by topic and ID
}

func newAnnouncer(h host.Host, y *tracer) *announcer {
	return &announcer{
		host:   h,
		tracer: y,
		wake:   make(chan struct{}, 1),
		large:  make(chan recent, 1),
		pace:   rate.NewLimiter(rate.Every(announceGap), announceBurst),
		recent: make(map[string]map[string]*recent),
	}
}

// add schedules the announcement of a valid message. Beyond the limits, it has only the mesh.
func (a *announcer) add(m *pb.Message, via peer.ID, spread spread) {
	topic, id := m.GetTopic(), pubsub.DefaultMsgIdFn(m)
	spreadTime := min(spreadTimeMin+time.Duration(len(m.Data))*time.Second/spreadRate, spreadTimeMax)

	a.mu.Lock()
	defer a.mu.Unlock()
	if len(id) > idSizeMax || len(a.recent[topic]) >= recentMax {
		a.tracer.unsent.Add(1)
		return
	}

	now := time.Now()
	message := recent{topic: topic, id: id, author: peer.ID(m.From), via: via, arrived: now, due: now.Add(spreadTime), spread: spread}
	if a.recent[topic] == nil {
		a.recent[topic] = make(map[string]*recent)
	}
	a.recent[topic][id] = &message
	notify.Send(a.wake)

	if len(m.Data) >= largeSize && spread == rare {
		a.addLarge(message)
	}
}

// addCopy notes that a message has arrived again. Sybils in the mesh could echo a message that they forward to nobody
// else. So one of the two senders must be a peer that this one has chosen.
func (a *announcer) addCopy(m *pb.Message, via peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	first := a.recent[m.GetTopic()][pubsub.DefaultMsgIdFn(m)]
	if first == nil || first.spread == common || first.via == via {
		return
	}
	for _, sender := range []peer.ID{first.via, via} {
		if sender != first.author && a.hasDialled(sender) {
			first.spread = common
		}
	}
}

// addHolder notes which recent messages a member has announced. They stay rare, since a Sybil can announce anything.
func (a *announcer) addHolder(from peer.ID, announcement *pb.ControlIHave) {
	a.mu.Lock()
	defer a.mu.Unlock()
	messages := a.recent[announcement.GetTopicID()]
	for _, id := range announcement.GetMessageIDs() {
		m := messages[id]
		if m != nil && len(m.holders) < holdersMax && !m.isHeldBy(from) {
			m.holders = append(m.holders, from)
		}
	}
}

func (a *announcer) hasDialled(p peer.ID) bool {
	isOutbound := func(c network.Conn) bool { return c.Stat().Direction == network.DirOutbound }
	return slices.ContainsFunc(a.host.Network().ConnsToPeer(p), isOutbound)
}

// run announces in rounds while there are recent messages.
func (a *announcer) run(ctx context.Context, out *batcher) {
	var lastRound, lastForeign time.Time
	foreign := make(rpcs) // the announcements that wait for foreignGap
	for notify.Wait(ctx, a.wake) && backoff.Sleep(ctx, announceRound) {
		now := time.Now()
		announcements := make(rpcs)
		isForeignDue := now.Sub(lastForeign) >= foreignGap
		if isForeignDue {
			announcements, foreign = foreign, make(rpcs)
			a.round(lastRound, now, announcements, announcements)
		} else {
			a.round(lastRound, now, announcements, foreign)
		}

		if len(announcements) > 0 && a.pace.Wait(ctx) == nil {
			out.sendControl(ctx, announcements)
			if isForeignDue {
				lastForeign = time.Now()
			}
		}
		if len(foreign) > 0 {
			notify.Send(a.wake)
		}
		lastRound = now
	}
}

// round adds the announcements that have become due since the last round: to foreign for other programs, else to own.
func (a *announcer) round(lastRound, now time.Time, own, foreign rpcs) {
	byTopic := a.takeDue(now)
	for _, topic := range sorted(byTopic) {
		all := byTopic[topic]
		slices.SortFunc(all, func(m, n recent) int { return m.arrived.Compare(n.arrived) })
		fresh := slices.DeleteFunc(slices.Clone(all), func(m recent) bool { return m.due.Before(lastRound) })

		members := a.tracer.audience(topic)
		draw(members)
		for _, member := range members {
			candidates := fresh
			if !member.asked.since.Before(lastRound) { // it may have missed others before it asked for one
				candidates = all
			}
			announcements := own
			if isForeign(a.host, member.id, topic) {
				announcements = foreign
			}
			announcements.addIHave(member.id, topic, a.choose(member, candidates))
		}
	}
}

// draw marks the members that hear of a round's messages without a sign of need.
func draw(members []listener) {
	var outside []*listener
	for i := range members {
		if members[i].grafted.IsZero() {
			outside = append(outside, &members[i])
		}
	}
	rand.Shuffle(len(outside), func(i, j int) { outside[i], outside[j] = outside[j], outside[i] })

	count := max(drawnMin, int(math.Ceil(drawnShare*float64(len(outside)))))
	for _, member := range outside[:min(count, len(outside))] {
		member.isDrawn = true
	}
}

// choose returns the IDs to announce to a member.
func (a *announcer) choose(member listener, candidates []recent) (ids []string) {
	for _, m := range candidates {
		if !member.needs(m) {
			continue
		}
		ids = append(ids, m.id)
		if member.isNeedy() && m.author != a.host.ID() { // the flood may have brought it an own message
			a.tracer.noteProbe(member.id, m)
		}
	}
	return ids
}

// takeDue returns the messages that are due by now, or were before, and then forgets the expired ones. A busy topic
// forgets all that it returns, to have room for new ones.
func (a *announcer) takeDue(now time.Time) map[string][]recent {
	a.mu.Lock()
	defer a.mu.Unlock()
	byTopic := make(map[string][]recent)
	for topic, messages := range a.recent {
		isBusy := len(messages) >= recentMax/2
		for id, m := range messages {
			if !m.due.Before(now) {
				continue
			}
			byTopic[topic] = append(byTopic[topic], *m)
			if isBusy || now.Sub(m.arrived) > offerTime {
				delete(messages, id)
			}
		}
		if len(messages) == 0 {
			delete(a.recent, topic)
		}
	}

	if len(a.recent) > 0 {
		notify.Send(a.wake)
	}
	return byTopic
}

func (r rpcs) addIHave(to peer.ID, topic string, ids []string) {
	if len(ids) == 0 {
		return
	}
	if r[to] == nil {
		r[to] = new(pubsub.RPC)
		r[to].Control = new(pb.ControlMessage)
	}
	control := r[to].Control
	control.Ihave = append(control.Ihave, &pb.ControlIHave{TopicID: &topic, MessageIDs: ids})
}
