package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// comebackParams are those of the attacks in which banned peers return under new IDs.
var comebackParams = []Param{
	{"ratio", "3", "attackers connected at a time, per honest peer"},
	{"subnets", "1", "the /24 networks that their identities come from, in turn; 65536 is a new one for each"},
	{"duration", "60s", "length of the attack, at most"},
}

const (
	// comebackPause is how soon an attacker notices its ban.
	comebackPause = time.Second
	// comebackSeatsMax is how many attackers a /24 holds; the addresses above are for honest neighbours.
	comebackSeatsMax   = 200
	comebackSubnetsMax = 1 << 16
)

// comeback is an attacker that replaces each of its identities as soon as a victim has banned it.
type comeback struct {
	r       *Run
	subnets int
	seats   []*sim.Peer // the current identity in each of the attacker's slots
	made    int         // identities so far
	victims func(seat int) []*sim.Peer
	open    func(context.Context, sim.Seat) (sim.Guest, error)
}

func (r *Run) newComeback() (*comeback, error) {
	seats, subnets := r.Int("ratio")*r.Peers, r.Int("subnets")
	switch {
	case r.Check() != nil:
		return nil, r.Check()
	case seats < 0 || seats > comebackSeatsMax:
		return nil, fmt.Errorf("parameter ratio: gives %d attackers, want 0 to %d", seats, comebackSeatsMax)
	case subnets < 1 || subnets > comebackSubnetsMax:
		return nil, fmt.Errorf("parameter subnets: %d, want 1 to %d", subnets, comebackSubnetsMax)
	}
	return &comeback{r: r, subnets: subnets, seats: make([]*sim.Peer, seats)}, nil
}

// comebackAddr is a public address in one of the attacker's subnets.
func comebackAddr(subnet, host int) netip.Addr {
	return netip.AddrFrom4([4]byte{99, byte(subnet >> 8), byte(subnet), byte(1 + host)})
}

// renew gives each seat that is empty, or has lost a victim, a new identity, and connects it.
func (c *comeback) renew(ctx context.Context) error {
	seatOf := make(map[*sim.Peer]int)
	var fresh []*sim.Peer
	for seat, p := range c.seats {
		if p != nil {
			if !slices.ContainsFunc(c.victims(seat), func(v *sim.Peer) bool { return !slices.Contains(p.Connected(), v.ID().String()) }) {
				continue
			}
			if err := p.Stop(); err != nil {
				return err
			}
		}
		p, err := c.r.Net.Add(sim.PeerOptions{Line: c.r.Line(), Region: seat % sim.RegionCount, Addr: comebackAddr(c.made%c.subnets, seat)})
		if err != nil {
			return err
		}
		c.seats[seat], seatOf[p], fresh = p, seat, append(fresh, p)
		c.made++
	}
	return sim.Each(ctx, fresh, func(ctx context.Context, p *sim.Peer) error {
		if err := p.StartGuest(ctx, c.open); err != nil {
			return err
		}
		return sim.Each(ctx, c.victims(seatOf[p]), func(ctx context.Context, v *sim.Peer) error {
			_ = p.Connect(ctx, v) // a refusal costs another identity
			return nil
		})
	})
}

// during keeps the attack up while f runs, and measures how many identities that took.
func (c *comeback) during(ctx context.Context, f func() error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil && pauseFor(running, comebackPause) {
			err = c.renew(ctx)
		}
		ended <- err
	}()
	err := f()
	stop()
	err = errors.Join(err, <-ended)
	c.r.Measure.Add("identities", c.r.Net.Age(), -1, float64(c.made))
	return err
}
