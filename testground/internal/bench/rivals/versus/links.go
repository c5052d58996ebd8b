package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
)

const (
	linkRate = 100e6 // bits/s
	linkRTT  = 80 * time.Millisecond
	linkLoss = 0.003
	// rateStep is how long a varying link keeps one rate.
	rateStep = 500 * time.Millisecond
)

// link is a wide-area link between a sender, the first host, and a receiver.
type link struct {
	name   string
	rate   int // bits/s to the receiver; 0: linkRate
	back   int // bits/s from it; 0: linkRate
	rtt    time.Duration
	queue  time.Duration // 0: the lab's 100 ms
	bucket int           // bytes that a policer lets pass at once; 0: a queue instead
	loss   float64
	burst  int       // packets that are lost in a row
	rates  []float64 // shares of rate, in turn; nil: all of it
}

func links() []link {
	return []link{
		{name: "clean", rtt: linkRTT},
		{name: "random loss", rtt: linkRTT, loss: linkLoss},
		{name: "loss in bursts", rtt: linkRTT, loss: 0.01, burst: 8},
		{name: "shallow queue", rtt: linkRTT, queue: 10 * time.Millisecond},
		{name: "varying rate", rtt: linkRTT, rates: []float64{1, 0.3, 0.6, 0.1, 0.8}},
		{name: "300 ms", rtt: 300 * time.Millisecond},
	}
}

// setup describes the hosts at a link's ends. Their TCP uses cubic unless a program asks for something else.
type setup struct {
	name     string
	private  bool // their addresses
	noBBR    bool
	noTCP    bool
	noUDP    bool
	parallel bool // other links run at the same time
}

// onLink runs f in a new lab. The seed decides which packets are lost, and a varying link's first rate.
func onLink(ctx context.Context, l link, s setup, seed int, f func(from, to *netns.Host) error) (err error) {
	lab, err := netns.Open(netns.Options{
		Hosts: 2, Private: s.private, Seed: uint64(seed), Parallel: s.parallel,
		Latency: func(_, _ int) time.Duration { return l.rtt / 2 },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	from, to := lab.Hosts()[0], lab.Hosts()[1]
	if err := errors.Join(from.UseCubic(to.Addr(), s.noBBR), to.UseCubic(from.Addr(), s.noBBR)); err != nil {
		return err
	}
	rate, back := float64(cmp.Or(l.rate, linkRate)), cmp.Or(l.back, linkRate)
	setRate := func(share float64) {
		from.SetLine(fabric.Line{Up: int(share * rate), Down: back, Loss: l.loss, Burst: l.burst, Queue: l.queue, Bucket: l.bucket, NoInbound: s.noTCP})
	}
	setRate(1)
	to.SetLine(fabric.Line{NoInbound: s.noTCP})
	to.SetNoUDP(s.noUDP)

	ctx, stop := context.WithCancel(ctx)
	var varying sync.WaitGroup
	defer varying.Wait()
	defer stop()
	varying.Go(func() {
		for i := seed; len(l.rates) > 0 && backoff.Sleep(ctx, rateStep); i++ {
			setRate(l.rates[i%len(l.rates)])
		}
	})
	if err := f(from, to); err != nil {
		return fmt.Errorf("%s: %w", l.name, err)
	}
	return nil
}
