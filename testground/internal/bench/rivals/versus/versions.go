package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// The ways that a pair travels. The flag -rows matches "PAIR, WAY".
const (
	slowWay     = "20 Mbit/s"
	loopbackWay = "loopback"
	crowdWay    = "eight receivers"
	liveRow     = "live folder"
)

// steps name the two versions of a pair.
var steps = [2]string{"first copy", "update"}

// versions sends two versions of things that people update, and compares what that costs with rsync -z.
func (v *versus) versions(ctx context.Context) error {
	if _, err := exec.LookPath("rsync"); err != nil {
		v.table.note("The rows of versions are missing: %v.", err)
		return nil
	}
	v.table.note("Versions: `get TICKET` without a repo from a daemon, and `rsync -az` from a daemon. The line of 20 Mbit/s has round trips of %s. Bytes are those of the IP packets in both directions. The times are those of the receiver's command, and CPU time is that of both ends.", crowdRTT)

	for _, p := range v.pairs() {
		err := v.sendPair(ctx, p)
		if _, none := errors.AsType[*netns.UnavailableError](err); none {
			v.table.note("The rows of versions are missing: %v.", err)
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	v.judgeVersions()

	if !v.rows.MatchString(liveRow) {
		return nil
	}
	v.noteLiveFolders()
	return v.eachSyncer(ctx, v.syncers(), "", 2, func(g *group) (err error) {
		for i := 0; i < v.n && err == nil; i++ {
			err = g.appendLine(ctx)
		}
		return err
	})
}

// sendPair writes a pair, and sends it in each selected way.
func (v *versus) sendPair(ctx context.Context, p pair) error {
	ways := slices.DeleteFunc([]string{slowWay, loopbackWay, crowdWay}, func(way string) bool {
		return !v.rows.MatchString(p.name+", "+way) || (way == crowdWay && !p.crowd)
	})
	if len(ways) == 0 {
		return nil
	}

	if p.write != nil {
		dir, err := os.MkdirTemp(v.dir, "pair")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		p.paths, p.seed = [2]string{filepath.Join(dir, p.name+".1"), filepath.Join(dir, p.name+".2")}, v.seed
		if err := p.write(ctx, p); err != nil {
			return fmt.Errorf("write the pair, which may need sqlite3, mke2fs and a clone with history: %w", err)
		}
	}

	couriers := []courier{v.ours.courier(), rsyncCourier()}
	if v.table.paired {
		couriers = append(couriers, v.kubo.courier())
	}
	for _, way := range slices.Repeat(ways, v.n) {
		for _, c := range couriers {
			send := v.sendToOne
			if way == crowdWay {
				send = v.sendToCrowd
			}
			if err := send(ctx, c, p, way); err != nil {
				return fmt.Errorf("%s, %s: %w", c.name, way, err)
			}
		}
	}
	return nil
}

// sendToOne measures the first copy and the update of one receiver.
func (v *versus) sendToOne(ctx context.Context, c courier, p pair, way string) error {
	measure := func(d delivery) error {
		for version, step := range steps {
			took, err := d.bring(ctx, version, d.receivers)
			if err != nil {
				return err
			}
			what := fmt.Sprintf("%s, %s, %s", p.name, way, step)
			v.recordCopy(c, what, "kB", took.bytes/1e3)
			v.recordCopy(c, what, "s", took.seconds)
			v.recordCopy(c, what, "CPU s", took.cpu)
		}
		return nil
	}
	l := link{name: way, rate: crowdUp, back: crowdUp, rtt: crowdRTT}
	return onLink(ctx, l, setup{private: way == loopbackWay}, 0, func(from, to *netns.Host) error {
		if way == loopbackWay {
			to = from
		}
		return v.deliver(ctx, c, p, []*netns.Host{from, to}, measure)
	})
}

// sendToCrowd updates one receiver, and then eight others at once. rsync would simply send eight times as much.
func (v *versus) sendToCrowd(ctx context.Context, c courier, p pair, way string) error {
	if c.name != v.ours.name {
		return nil
	}
	lab, err := netns.Open(netns.Options{Hosts: 2 + crowdPeers, Latency: func(_, _ int) time.Duration { return crowdRTT / 2 }})
	if err != nil {
		return err
	}
	defer lab.Close()

	return v.deliver(ctx, c, p, lab.Hosts(), func(d delivery) error {
		// The first copies are not measured, so the lines have no limit yet.
		if _, err := d.bring(ctx, 0, d.receivers); err != nil {
			return err
		}
		for _, h := range lab.Hosts() {
			h.SetLine(fabric.Line{Up: crowdUp, Down: crowdDown})
		}

		one, err := d.bring(ctx, 1, d.receivers[:1])
		if err != nil {
			return err
		}
		all, err := d.bring(ctx, 1, d.receivers[1:])
		if err != nil {
			return err
		}
		what := fmt.Sprintf("%s, %s: ", p.name, way)
		v.recordCopy(c, what+"sent, against one receiver", "copies", all.sent/one.sent)
		v.recordCopy(c, what+"the last", "s", all.seconds)
		return nil
	})
}

// recordCopy adds a figure to a courier's column.
func (v *versus) recordCopy(c courier, what, unit string, value float64) {
	t := &v.table
	i := slices.IndexFunc(t.copies, func(r score.Row) bool { return r.What == what && r.Unit == unit })
	if i < 0 {
		i, t.copies = len(t.copies), append(t.copies, score.Row{What: what, Unit: unit, Rival: "rsync"})
	}
	if c.name == v.ours.name {
		t.copies[i].Ours.Add(value)
	} else {
		t.copies[i].Others.Of(c.name).Add(value)
	}
	v.logf("  %s, %s: %.2f %s", c.name, what, value, unit)
}

// judgeVersions sets the goals, some of which depend on rsync's figures, and adds the geometric means of the bytes.
func (v *versus) judgeVersions() {
	for version, step := range steps {
		var sizes []score.Row
		for i, r := range v.table.copies {
			goal := &v.table.copies[i].Goal
			switch {
			case r.Unit == "copies":
				*goal = score.AtMost(1.5)
			case !strings.HasSuffix(r.What, slowWay+", "+step):
			case r.Unit == "s":
				*goal = score.AtMost(r.Others.Of("rsync").Values.Median() + 1)
			case r.Unit == "kB":
				*goal = score.AtMost([]float64{1.15, 1.1}[version]).Times()
				sizes = append(sizes, r)
			}
		}
		if len(sizes) < 2 {
			continue
		}

		mean := score.Row{What: fmt.Sprintf("geometric mean of %d pairs, %s, %s", len(sizes), slowWay, step), Unit: "kB", Rival: "rsync"}
		mean.Goal = score.AtMost([]float64{1.15, 0.65}[version]).Times()
		mean.Ours.Add(geometricMean(sizes, func(r score.Row) *score.Sample { return &r.Ours }))
		for name := range sizes[0].Others {
			mean.Others.Of(name).Add(geometricMean(sizes, func(r score.Row) *score.Sample { return r.Others.Of(name) }))
		}
		v.table.copies = append(v.table.copies, mean)
	}
}

// geometricMean returns that of the medians in one column.
func geometricMean(rows []score.Row, column func(score.Row) *score.Sample) float64 {
	sum := 0.0
	for _, r := range rows {
		sum += math.Log(column(r).Values.Median())
	}
	return math.Exp(sum / float64(len(rows)))
}
