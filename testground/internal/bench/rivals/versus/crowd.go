package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	crowdSize    = 50 << 20 // bytes of the file
	crowdPeers   = 8        // that want it
	crowdRTT     = 50 * time.Millisecond
	crowdUp      = 20e6  // bits/s of each, the one that has it included
	crowdDown    = 100e6 // bits/s
	crowdPingMax = 100   // ms more than on an idle line
)

// torrentName is the name of libtorrent's samples.
const torrentName = "libtorrent"

// crowdCase is a file and the lines of its crowd.
type crowdCase struct {
	size  int64 // bytes
	line  fabric.Line
	goal  float64 // times the seed's upload of one copy, or if mixed the time of the older program alone
	mixed bool    // every second reader runs the older program
}

func (c crowdCase) String() string {
	text := fmt.Sprintf("%s, %g Mbit/s up, queues of %s, %g %% of loss", sizeName(c.size), float64(c.line.Up)/1e6, c.line.Queue, 100*c.line.Loss)
	if c.mixed {
		return "half older, " + text
	}
	return text
}

// crowdCases lists a large file for each length of queue. The first length also gets a small file, and a lossy line.
func (v *versus) crowdCases() (cases []crowdCase, _ error) {
	for text := range strings.SplitSeq(v.queues, ",") {
		queue, err := time.ParseDuration(text)
		if err != nil {
			return nil, fmt.Errorf("-queues: %w", err)
		}
		cases = append(cases, crowdCase{size: crowdSize, line: fabric.Line{Up: crowdUp, Down: crowdDown, Queue: queue}, goal: 1.25})
	}

	queue := cases[0].line.Queue
	small := crowdCase{size: 12 << 20, line: fabric.Line{Up: 5e6, Down: crowdDown, Queue: queue}, goal: 1.3}
	lossy := crowdCase{size: crowdSize, line: fabric.Line{Up: crowdUp, Down: crowdDown, Queue: queue, Loss: 0.005}, goal: 1.5}
	cases = append(cases, small, lossy)
	if v.table.paired {
		cases = append(cases, crowdCase{size: small.size, line: small.line, goal: 1.1, mixed: true})
	}
	return cases, nil
}

// crowd has peers fetch a file at the same time that one of them has, each in a network of its own.
func (v *versus) crowd(ctx context.Context) error {
	cases, err := v.crowdCases()
	if err != nil {
		return err
	}
	for i, c := range cases {
		if !v.rows.MatchString(c.String()) {
			continue
		}
		err := v.crowdRows(ctx, c, i == 0)
		if _, none := errors.AsType[*netns.UnavailableError](err); none {
			v.table.note("The swarm rows are missing: %v.", err)
			return nil
		}
		if err != nil {
			return err
		}
	}

	v.table.note("Swarm: every peer is connected to every other by TCP, in network namespaces, with %s round trip and %g Mbit/s down. The ping goes from the seed to an idle host; the figure is its 95th percentile less the round trip. Kubo's `pin add` is tried once. libtorrent (%s) has pieces of 256 KiB, and the others their default chunks. Baseline: the seed's time to send one copy (computed).",
		crowdRTT, crowdDown/1e6, cmp.Or(libtorrentVersion(ctx), "missing: install python3-libtorrent"))
	return nil
}

// crowdRows adds the rows of one case. Kubo needs minutes, so it runs once, in the first.
func (v *versus) crowdRows(ctx context.Context, c crowdCase, isFirst bool) (err error) {
	path := filepath.Join(v.dir, "crowd")
	if err := writeFile(path, c.size, 4); err != nil {
		return err
	}
	defer os.Remove(path)

	lab, err := netns.Open(netns.Options{Hosts: crowdPeers + 2, Latency: func(_, _ int) time.Duration { return crowdRTT / 2 }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	for _, h := range lab.Hosts() {
		h.SetLine(c.line)
	}

	bound := float64(c.size*bitsPerByte) / float64(c.line.Up)
	took := score.Row{What: c.String(), Unit: "s", Goal: score.AtMost(c.goal * bound), Baseline: bound, Rival: torrentName}
	ping := score.Row{What: "added ping delay meanwhile", Unit: "ms", Goal: score.AtMost(crowdPingMax), Rival: torrentName}
	ours := []side{v.ours}
	if c.mixed {
		ours = append(ours, v.kubo)
		took.Goal, took.Rival = score.AtMost(c.goal).Times(), usualWay
	}

	for round := range v.n {
		if err := v.crowdOnce(ctx, lab, ours, get, path, &took.Ours, &ping.Ours); err != nil {
			return err
		}

		switch {
		case !strings.Contains(v.rivals, "kubo"):
		case v.table.paired:
			err = v.crowdOnce(ctx, lab, []side{v.kubo}, get, path, took.Others.Of(usualWay), ping.Others.Of(usualWay))
		case isFirst && round == 0:
			err = v.crowdOnce(ctx, lab, []side{v.kubo}, pin, path, took.Others.Of(usualWay), ping.Others.Of(usualWay))
		}
		if err != nil {
			return err
		}

		if !c.mixed && strings.Contains(v.rivals, torrentName) && libtorrentVersion(ctx) != "" {
			last, err := v.torrentCrowd(ctx, lab.Hosts()[:crowdPeers+1], path)
			if err != nil {
				return err
			}
			took.Others.Of(torrentName).Add(last.Seconds())
			v.logf("  swarm %s: %.1f s", torrentName, last.Seconds())
		}
	}
	v.table.crowds = append(v.table.crowds, took, ping)
	return nil
}

// crowdOnce starts a crowd whose peers run the sides in turn, beginning with the seed. It adds the last reader's time
// to took, and the rise of a ping to delay.
func (v *versus) crowdOnce(ctx context.Context, lab *netns.Lab, sides []side, w way, path string, took, delay *score.Sample) (err error) {
	peers := make([]external.Daemon, 0, crowdPeers+1)
	for i, h := range lab.Hosts()[:crowdPeers+1] {
		p, done, err2 := v.start(ctx, sides[i%len(sides)], place{on: h.Do, listen: fmt.Sprintf("/ip4/%s/tcp/4001", h.Addr())})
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
	cid, err := command(ctx, peers[0], sides[0].add, path)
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
	sent := (lab.Hosts()[0].Traffic().BytesOut - before.BytesOut) >> 20
	took.Add(slices.Max(times))
	v.logf("  swarm %s %s: %.1f s, the first after %.1f s, ping %s; the seed sent %d MiB of packets", sides[0].name, w("", "")[0][0], slices.Max(times), slices.Min(times), rtt.Round(time.Millisecond), sent)
	return nil
}
