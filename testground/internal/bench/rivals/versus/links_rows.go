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

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	// With BBR a transfer may take bbrRatioMax times as long as plain TCP, plus connectTime. Without, it must be
	// crocFactorMin times as fast as croc.
	bbrRatioMax   = 1.25
	connectTime   = 1 // seconds
	crocFactorMin = 1.5

	neighbourSize = 150 << 20 // bytes of our transfer beside a neighbour's
	neighbourLead = 3 * time.Second
	// neighbourKeptMin is the least part of its share beside one plain connection that a neighbour must keep.
	neighbourKeptMin = 0.75
	policerBucket    = 1 << 20 // bytes
)

// overLinks sends a file over each kind of link.
func (v *versus) overLinks(ctx context.Context) error {
	path := filepath.Join(v.dir, "film")
	if err := writeFile(path, v.linkMiB<<20, 6); err != nil {
		return err
	}
	defer os.Remove(path)
	for _, l := range links() {
		err := v.overLink(ctx, l, path)
		if _, none := errors.AsType[*netns.UnavailableError](err); none {
			v.table.note("The rows of links are missing: %v.", err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	v.table.note("Links: %s by ticket, over %g Mbit/s and %s, from the receiver's command. The hosts' TCP uses cubic. croc has four TCP connections to a relay on the sender's host. Syncthing (TCP) and Kubo (QUIC with Reno, `pin add`) are connected beforehand, and run once.",
		sizeName(v.linkMiB<<20), linkRate/1e6, linkRTT)
	return nil
}

func (v *versus) overLink(ctx context.Context, l link, path string) error {
	setups := []setup{{name: "public addresses"}, {name: "private addresses", private: true}}
	if l.loss > 0 {
		setups = append(setups, setup{name: "no BBR", noBBR: true}, setup{name: "UDP only", noTCP: true})
	}
	setups = slices.DeleteFunc(setups, func(s setup) bool { return !v.rows.MatchString(l.name + ", " + s.name) })
	if len(setups) == 0 {
		return nil
	}
	var others score.Samples
	for _, rival := range v.linkRivals() {
		isReplaced := v.table.paired && rival.name == "kubo" // an older p2pnode gets a run of its own, with -p2pnode
		if isReplaced || !strings.Contains(v.rivals, rival.name) {
			continue
		}
		if err := v.timeOnLink(ctx, l, setup{}, rival, path, others.Of(rival.name)); err != nil {
			return err
		}
	}
	for _, s := range setups {
		r := score.Row{What: l.name + ", " + s.name, Unit: "s", Others: others, Rival: "croc"}
		if s.noBBR || s.noTCP {
			r.Goal = score.AtMost(1 / crocFactorMin).Times()
		} else if plain := others.Of("bbr").Values; len(plain) > 0 {
			r.Goal = score.AtMost(bbrRatioMax*plain.Median() + connectTime)
		}
		if err := v.timeOnLink(ctx, l, s, carrier{"p2pnode", v.n, v.carryByTicket}, path, &r.Ours); err != nil {
			return err
		}
		v.table.links = append(v.table.links, r)
	}
	return nil
}

func (v *versus) timeOnLink(ctx context.Context, l link, s setup, c carrier, path string, times *score.Sample) error {
	for seed := range c.runs {
		err := onLink(ctx, l, s, seed, func(from, to *netns.Host) error {
			took, err := c.carry(ctx, from, to, path)
			v.logf("  %s, %s %s: %.2f s, %.3f copies in packets", c.name, l.name, s.name, took.Seconds(), float64(from.Traffic().BytesOut)/float64(v.linkMiB<<20))
			times.Add(took.Seconds())
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// neighbour measures the share of a clean link that a download with cubic keeps during a transfer of ours, with
// multipath on and off.
func (v *versus) neighbour(ctx context.Context) error {
	path := filepath.Join(v.dir, "film")
	if err := writeFile(path, neighbourSize, 7); err != nil {
		return err
	}
	defer os.Remove(path)

	bottlenecks := []link{{name: "policer", rtt: linkRTT, bucket: policerBucket}}
	for _, queue := range []time.Duration{6 * time.Millisecond, 10 * time.Millisecond, 200 * time.Millisecond} {
		bottlenecks = append(bottlenecks, link{name: fmt.Sprintf("queue of %s", queue), rtt: linkRTT, queue: queue})
	}
	for _, l := range bottlenecks {
		for _, s := range []setup{{name: "BBR allowed"}, {name: "no BBR", noBBR: true}} {
			err := v.neighbourRow(ctx, l, s, path)
			if _, none := errors.AsType[*netns.UnavailableError](err); none {
				v.table.note("The neighbour's rows are missing: %v.", err)
				return nil
			}
			if err != nil {
				return err
			}
		}
	}
	v.table.note("A cubic download beside ours: the other column is p2pnode with multipath off.")
	return nil
}

func (v *versus) neighbourRow(ctx context.Context, l link, s setup, path string) error {
	r := score.Row{
		What: fmt.Sprintf("a cubic download beside ours, %s, %s", l.name, s.name),
		Unit: "% of the link", More: true, Goal: score.AtLeast(neighbourKeptMin).Times(),
	}
	if !v.rows.MatchString(r.What) {
		return nil
	}
	for seed := range v.n {
		for _, multipath := range []bool{true, false} {
			err := onLink(ctx, l, s, seed, func(from, to *netns.Host) error {
				share, err := v.besideCubic(ctx, from, to, path, multipath)
				v.logf("  %s, multipath %t: %.0f %%", r.What, multipath, share)
				column(&r, multipath).Add(share)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	v.table.add(r)
	return nil
}

// besideCubic returns the neighbour's share of the link, in percent.
func (v *versus) besideCubic(ctx context.Context, from, to *netns.Host, path string, multipath bool) (share float64, _ error) {
	ctx, stop := context.WithCancel(ctx)
	var neighbour plainTCP
	var downloading sync.WaitGroup
	defer downloading.Wait()
	defer stop()
	failed := make(chan error, 1)
	downloading.Go(func() { failed <- neighbour.download(ctx, from, to, endless) })
	backoff.Sleep(ctx, neighbourLead)

	s := sharer(v.ours.binary, false)
	s.env = append(s.env, fmt.Sprintf("P2PNODE_MULTIPATH=%t", multipath))
	receive := s.receive
	var began time.Time
	s.receive = func(code, out string) []string {
		began = time.Now()
		neighbour.received.Store(0)
		return receive(code, out)
	}
	s.received = func() {
		share = percent * float64(neighbour.received.Load()) * bitsPerByte / linkRate / time.Since(began).Seconds()
	}
	_, err := v.sendBetween(ctx, from.Do, to.Do, s, path)
	if len(failed) > 0 {
		return 0, fmt.Errorf("the neighbour's download: %w", <-failed)
	}
	return share, err
}
