package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// slowdownMax is the goal for private documents: their time over that of version 1.
const slowdownMax = 1.2

// task does some work once, and returns the document's text. Only the part that it passes to measure counts.
type task func(measure func(func() error) error) (text string, err error)

// pairing is a row of the comparison of versions.
type pairing struct {
	name string
	tr   *trace
	// prepare returns the task for one version, and what ends it.
	prepare func(private bool) (task, func() error, error)
}

// compareVersions prints private documents beside those of version 1.
func (v *versus) compareVersions(ctx context.Context, only string, out io.Writer) error {
	fmt.Fprint(out, report.NewTable("Processor time, ms", "Version 1:", "Private:", "Ratio:", "≤ 1.2×").Header())
	traces := make(map[string]*trace)
	for _, name := range []string{"sveltecomponent", "rustcode", "friendsforever_flat", "friendsforever.concurrent"} {
		tr, err := readTrace(v.trace(name))
		if err != nil {
			return err
		}
		traces[name] = tr
	}
	svelte := traces["sveltecomponent"]
	for _, p := range append(corePairings(svelte, traces["friendsforever.concurrent"]), replicaPairings(ctx, svelte, v.dir)...) {
		if selects(only, p.name) {
			if err := errors.Join(ctx.Err(), p.compare(v.n, out)); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	if !selects(only, "bytes") {
		return nil
	}
	fmt.Fprint(out, "\n", report.NewTable("Size, kB", "Version 1:", "Private:", "Ratio:").Header())
	for _, name := range []string{"rustcode", "sveltecomponent", "friendsforever_flat"} {
		if err := compareSizes(ctx, name, traces[name], v.dir, out); err != nil {
			return fmt.Errorf("size of %s: %w", name, err)
		}
	}
	return nil
}

// compare runs both versions in turn, so that other load meets both, and prints the median of the pairs' ratios.
func (p pairing) compare(pairs int, out io.Writer) (err error) {
	var tasks [2]task
	for i := range tasks {
		var end func() error
		if tasks[i], end, err = p.prepare(i == 1); err != nil {
			return err
		}
		if end != nil {
			defer func() { err = errors.Join(err, end()) }()
		}
	}
	var times [2]report.Sample
	var ratios report.Sample
	for pair := range pairs + 1 {
		var took [2]float64
		for _, i := range []int{pair % 2, 1 - pair%2} {
			text, err := tasks[i](func(f func() error) error {
				seconds, err := processorTime(f)
				took[i] += seconds * 1e3
				return err
			})
			if err == nil && text != p.tr.EndContent {
				err = fmt.Errorf("the text differs from the trace's: %w", errWrong)
			}
			if err != nil {
				return err
			}
		}
		if pair > 0 { // the first warms up
			times[0].Add(took[0])
			times[1].Add(took[1])
			ratios.Add(took[1] / took[0])
		}
	}
	fmt.Fprintln(out, report.Row(p.name, report.Figure(times[0].Median()), report.Figure(times[1].Median()),
		fmt.Sprintf("%.2f×", ratios.Median()), score.AtMost(slowdownMax).Verdict(ratios.Median())))
	return nil
}

// compareSizes prints what encryption costs: ciphertext does not compress, and each commit has a salt, an epoch and a tag.
func compareSizes(ctx context.Context, name string, tr *trace, dir string, out io.Writer) error {
	var sizes [3][2]int64
	for i := range 2 {
		for k, every := range []int{commitEdits, 1} {
			h, err := typeHistory(i == 1, tr, every)
			if err != nil {
				return err
			}
			data, err := bundleOf(h.blocks, h.heads)
			if err != nil {
				return err
			}
			sizes[k][i] = int64(len(data))
		}
		repo, err := stored(ctx, i == 1, tr, dir)
		if err == nil {
			sizes[2][i], err = siteSize(ctx, repo)
		}
		if err != nil {
			return err
		}
	}
	for k, what := range []string{"bundle", "bundle, one commit per edit", "database"} {
		plain, private := float64(sizes[k][0])/1e3, float64(sizes[k][1])/1e3
		fmt.Fprintln(out, report.Row(name+": "+what, report.Figure(plain), report.Figure(private), fmt.Sprintf("%.2f×", private/plain)))
	}
	return nil
}
