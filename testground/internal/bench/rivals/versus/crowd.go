package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	crowdSize    = 50 << 20 // bytes of the file
	crowdPeers   = 8        // that want it
	crowdRTT     = 50 * time.Millisecond
	crowdUp      = 20e6  // bits/s of each, the one that has it included
	crowdDown    = 100e6 // bits/s
	crowdTimeMax = 1.25  // times what the seed needs to send it once
	crowdPingMax = 100   // ms more than on an idle line
)

// crowd has peers fetch a file at the same time that one of them has, each in a network of its own.
func (v *versus) crowd(ctx context.Context) error {
	path := filepath.Join(v.dir, "crowd")
	if err := writeFile(path, crowdSize, 4); err != nil {
		return err
	}
	defer os.Remove(path)
	for i, text := range strings.Split(v.queues, ",") {
		queue, err := time.ParseDuration(text)
		if err != nil {
			return fmt.Errorf("-queues: %w", err)
		}
		err = v.crowdBehind(ctx, queue, path, i == 0 && !v.table.paired)
		if _, none := errors.AsType[*netns.UnavailableError](err); none {
			v.table.note("The swarm rows are missing: %v.", err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	v.table.note("Swarm: each program's default chunks; every peer is connected to every other by TCP, in network namespaces, with %s round trip, %g Mbit/s up and %g down. The ping goes from the seed to an idle host; the figure is its 95th percentile less the round trip. Kubo's usual way is `cat`, its best `pin add`, each tried once. Baseline: the seed's time to send one copy (computed).",
		crowdRTT, crowdUp/1e6, crowdDown/1e6)
	return nil
}

// crowdBehind adds the rows for one length of queue.
func (v *versus) crowdBehind(ctx context.Context, queue time.Duration, path string, withKubo bool) (err error) {
	lab, err := netns.Open(netns.Options{Hosts: crowdPeers + 2, Latency: func(_, _ int) time.Duration { return crowdRTT / 2 }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	for _, h := range lab.Hosts() {
		h.SetLine(fabric.Line{Up: crowdUp, Down: crowdDown, Queue: queue})
	}
	bound := crowdSize * bitsPerByte / crowdUp
	r := score.Row{What: fmt.Sprintf("swarm of %d, %s from one seed, last peer, queues of %s", crowdPeers, sizeName(crowdSize), queue), Unit: "s", Goal: score.AtMost(crowdTimeMax * bound), Baseline: bound}
	ping := score.Row{What: "added ping delay meanwhile", Unit: "ms", Goal: score.AtMost(crowdPingMax)}
	for range v.n {
		err := v.crowdOnce(ctx, lab, v.ours, get, path, &r.Ours, &ping.Ours)
		if err == nil && v.table.paired {
			err = v.crowdOnce(ctx, lab, v.kubo, get, path, r.Others.Of(usualWay), ping.Others.Of(usualWay))
		}
		if err != nil {
			return err
		}
	}
	if withKubo {
		err = errors.Join(v.crowdOnce(ctx, lab, v.kubo, cat, path, r.Others.Of(usualWay), ping.Others.Of(usualWay)), v.crowdOnce(ctx, lab, v.kubo, pin, path, r.Others.Of(bestWay), ping.Others.Of(bestWay)))
	}
	v.table.add(r, ping)
	return err
}

// crowdOnce starts a crowd, and adds to took what the last of it needed, and to delay what it cost
// a ping.
func (v *versus) crowdOnce(ctx context.Context, lab *netns.Lab, s side, w way, path string, took, delay *score.Sample) (err error) {
	peers := make([]external.Daemon, 0, crowdPeers+1)
	for _, h := range lab.Hosts()[:crowdPeers+1] {
		p, done, err2 := v.start(ctx, s, place{on: h.Do, listen: fmt.Sprintf("/ip4/%s/tcp/4001", h.Addr())})
		if err2 != nil {
			return err2
		}
		defer func() { err = errors.Join(err, done()) }()
		for _, o := range peers {
			if err := p.Connect(ctx, o.Addr()); err != nil {
				return err
			}
		}
		peers = append(peers, p)
	}
	cid, err := command(ctx, peers[0], s.add, path)
	if err != nil {
		return err
	}
	if err := settle(ctx); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(v.dir, "crowd-out")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, empty(dir)) }()
	times, errs := make([]float64, crowdPeers), make([]error, crowdPeers)
	stopPing, err := startPing(lab.Hosts()[0], lab.Hosts()[crowdPeers+1])
	if err != nil {
		return err
	}
	began, before := time.Now(), lab.Hosts()[0].Traffic()
	var all sync.WaitGroup
	for i, p := range peers[1:] {
		all.Go(func() {
			out := filepath.Join(dir, fmt.Sprint(i))
			for _, words := range w(external.LastLine(cid), out) {
				_, errs[i] = command(ctx, p, words)
				if errs[i] != nil {
					return
				}
			}
			times[i] = time.Since(began).Seconds()
			if _, err := os.Stat(out); err == nil {
				errs[i] = sameTree(out, path)
			}
		})
	}
	all.Wait()
	rtt, err := stopPing()
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}
	delay.Add(float64((rtt - crowdRTT).Milliseconds()))
	copies := float64(lab.Hosts()[0].Traffic().BytesOut-before.BytesOut) / crowdSize
	took.Add(slices.Max(times))
	v.logf("  swarm %s %s: %.1f s, the first after %.1f s, ping %s; the seed sent %.2f copies in packets", s.name, w("", "")[0][0], slices.Max(times), slices.Min(times), rtt.Round(time.Millisecond), copies)
	return nil
}
