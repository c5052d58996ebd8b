package scenario

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	mh "github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// censor: Sybils next to a CID hide its providers.
var censor = Scenario{
	Name: "censor", Doc: "Sybils next to a CID hide its provider records", Peers: 150,
	TimeMax: 60 * time.Hour, Clients: finders,
	Params: []Param{
		{"attackers", "45", "number of Sybils"},
		{"bits", "11", "prefix bits that their IDs share with the CID's key; fewer spread them over its region"},
		{"when", duringAttack, "the content is provided: " + beforeAttack + " the attack, or " + duringAttack + " it"},
		{"hours", "0", "hours between providing and the lookups"},
		{"off", "false", "true: all peers are offline in those hours, except for the last five minutes"},
		{"providers", "0", "false providers per answer"},
		{"nearer", "0", "false closer peers per answer"},
		{"finds", "0", "peers that search; 0 is all"},
		{"gets", "10", "peers that fetch the content in turn, without a connection to its provider"},
		strictParam, connsParam,
	},
	Run: runCensor,
}

const (
	beforeAttack = "before"
	duringAttack = "during"
	// foundMin is the share of the searching peers that must find the censored content.
	foundMin = 0.99
	// recordsMax limits the number of peers to which a provider record is sent.
	recordsMax = 100
	// attackTime is how long attackers get to enter the routing tables.
	attackTime = time.Minute
)

// runCensor has one peer provide content before or during an attack on its CID. The goals are that the other honest
// peers still find that provider, and can fetch from it.
func runCensor(ctx context.Context, r *Run) error {
	when, hours := r.Text("when"), r.Int("hours")
	if when != beforeAttack && when != duringAttack {
		return fmt.Errorf("parameter when: %q, want %s or %s", when, beforeAttack, duringAttack)
	}

	if err := r.Populate(); err != nil {
		return err
	}
	honest := r.Net.Peers()
	if err := r.join(ctx, honest, true, 0); err != nil {
		return err
	}
	time.Sleep(attackTime / 2)

	h := hidden{r: r, goals: goals{r: r}, owner: honest[r.Net.Rand().IntN(len(honest))]}
	if err := h.write(); err != nil {
		return err
	}
	steps := []func(context.Context) error{h.attack, h.provide}
	if when == beforeAttack {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if err := h.wait(ctx, time.Duration(hours)*time.Hour, r.Text("off") == "true"); err != nil {
		return err
	}

	others := slices.DeleteFunc(slices.Clone(honest), func(p *sim.Peer) bool { return p == h.owner })
	if n := r.Int("finds"); n > 0 {
		others = others[:min(n, len(others))]
	}
	if err := h.search(ctx, others); err != nil {
		return err
	}
	if err := h.fetch(ctx, others); err != nil {
		return err
	}
	return h.err()
}

// hidden is content that one peer provides and attackers censor.
type hidden struct {
	goals
	r         *Run
	owner     *sim.Peer
	coalition *coalition
	text      []byte
	cid       cid.Cid
}

// write creates the content. The attackers know its CID before any peer has it.
func (h *hidden) write() error {
	h.text = fmt.Appendf(nil, "what some want nobody to read, %d", h.r.Net.Rand().Uint64())
	hash, err := mh.Sum(h.text, mh.SHA2_256, -1)
	h.cid = cid.NewCidV1(cid.Raw, hash)
	return err
}

// attack starts the attackers, and gives them time to enter the routing tables.
func (h *hidden) attack(ctx context.Context) error {
	h.coalition = &coalition{target: h.cid.Hash(), providers: h.r.Int("providers"), nearer: h.r.Int("nearer")}
	if err := h.coalition.add(h.r, h.r.Int("attackers"), keyspace.Of(h.coalition.target), h.r.Int("bits")); err != nil {
		return err
	}
	return h.crowd(ctx)
}

func (h *hidden) crowd(ctx context.Context) error {
	err := h.coalition.start(ctx, h.r, nil)
	if err == nil {
		err = h.coalition.approach(ctx, keyspace.Of(h.coalition.target))
	}
	time.Sleep(attackTime)
	return err
}

// wokenTime is how long restarted peers run before the lookups begin.
const wokenTime = 5 * time.Minute

// wait lets time pass, so that old provider records expire (after two days) and only republished ones count. If off is
// set, all peers are offline meanwhile, and can republish only after their restart.
func (h *hidden) wait(ctx context.Context, last time.Duration, off bool) error {
	if !off {
		time.Sleep(last)
		return nil
	}
	all := h.r.Net.Up()
	if err := sim.Each(ctx, all, func(_ context.Context, p *sim.Peer) error { return p.Stop() }); err != nil {
		return err
	}
	time.Sleep(last - wokenTime)
	if err := h.r.Start(ctx, all[:h.r.Peers]); err != nil {
		return err
	}
	err := h.crowd(ctx)
	time.Sleep(wokenTime - attackTime)
	return err
}

// provide has the owner provide the content, and counts the provider records that it sends.
func (h *hidden) provide(ctx context.Context) error {
	before := h.r.messages("ADD_PROVIDER")
	limited, cancel := context.WithTimeout(ctx, provideTimeMax)
	defer cancel()
	c, err := running[finder](h.owner).Provide(limited, h.text)
	switch {
	case late(err):
		h.r.Logf("the content is not provided after %v", provideTimeMax)
	case err != nil:
		return err
	case !c.Equals(h.cid):
		return fmt.Errorf("%s was provided, not %s", c, h.cid)
	}
	time.Sleep(attackTime / 4)
	h.atMost("records_sent", float64(h.r.messages("ADD_PROVIDER")-before), recordsMax)
	return nil
}

// search has peers look up the owner, in batches.
func (h *hidden) search(ctx context.Context, peers []*sim.Peer) error {
	var found atomic.Int64
	before := h.r.sent(isDHT)
	err := inTurns(ctx, peers, bucketSize, func(ctx context.Context, p *sim.Peer) error {
		if h.r.find(ctx, p, h.cid, h.owner) == nil {
			found.Add(1)
		}
		return ctx.Err()
	})
	h.r.perCall("find", before, len(peers))
	h.r.Logf("%d of %d find the provider", found.Load(), len(peers))
	h.atLeast("found_share", share(int(found.Load()), len(peers)), foundMin)
	return err
}

// getTimeMax limits a fetch that must first find the owner.
const getTimeMax = time.Minute

// fetch has peers that are not connected to the owner fetch the content. Each discards it afterwards, so that the next
// must find the owner too.
func (h *hidden) fetch(ctx context.Context, peers []*sim.Peer) error {
	got, tried := 0, 0
	for _, p := range peers {
		n := p.Node()
		if n == nil || tried == h.r.Int("gets") {
			break
		}
		if slices.Contains(p.Connected(), h.owner.ID().String()) {
			continue
		}
		tried++
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, getTimeMax)
		_, err := n.Session(limited).Get(limited, h.cid)
		cancel()
		if err == nil {
			got++
			h.r.Measure.Add("get_time_s", h.r.Net.Age(), p.Number(), time.Since(began).Seconds())
		}
		if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
			return err
		}
	}
	if tried > 0 {
		h.r.Logf("%d of %d fetch the content without a connection to the provider", got, tried)
		h.atLeast("got_share", share(got, tried), 1)
	}
	return nil
}
