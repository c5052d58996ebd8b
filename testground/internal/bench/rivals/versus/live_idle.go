package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	liveIdleFiles = 100_000
	liveIdleTime  = 4 * time.Minute // two periods of Go's garbage collector
	// settleTime covers the work that follows a change or a scan, such as a garbage collection.
	settleTime = 30 * time.Second
	// safetyPeriod is how often both programs scan so many files in full.
	safetyPeriod = time.Hour

	liveManyFolders, liveManyFiles = 20, 500 // files in each
)

// writeSmallFiles fills a tree with folders of 20 distinct files.
func writeSmallFiles(tree string, count int) error {
	for i := range count {
		name := filepath.Join(tree, fmt.Sprintf("%d/%d/%d", i/1000, i/20, i))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(name), 0o644)); err != nil {
			return err
		}
	}
	return nil
}

func (v *versus) liveIdle(ctx context.Context) error {
	v.table.note("Idle folders: p2pnode's figure includes its hourly safety scan, and Syncthing's lacks its own.")
	tree := filepath.Join(v.dir, "idle")
	defer os.RemoveAll(tree)
	if err := errors.Join(writeSmallFiles(tree, liveIdleFiles), os.Mkdir(filepath.Join(tree, "disk"), 0o755)); err != nil {
		return err
	}
	watchers := slices.DeleteFunc(v.syncers(), func(s syncer) bool { return s.pull != nil })
	return v.eachSyncer(ctx, watchers, tree, 2, func(g *group) error {
		g.calm(ctx)
		backoff.Sleep(ctx, settleTime)
		before := g.cpuSince(nil)
		backoff.Sleep(ctx, liveIdleTime)
		used := g.cpuSince(before)
		scan, err := g.safetyScan(ctx)
		if err != nil {
			return err
		}
		for i, what := range []string{"nothing changes, 100,000 files: publisher", "the same: follower"} {
			g.record(what, "% of a core", score.AtMost(1).Times(), 100*(used[i]/liveIdleTime.Seconds()+scan[i]/safetyPeriod.Seconds()))
		}
		for range v.n {
			c, err := g.change(ctx, "50/2500/50000", surround("", "one more line\n"))
			if err != nil {
				return err
			}
			g.record("one of them edited: delay", "s", score.AtMost(2), c.seconds)
		}
		return ctx.Err()
	})
}

// safetyScan returns the CPU seconds of p2pnode's full scan at each site. A mount below the folder brings it forward.
func (g *group) safetyScan(ctx context.Context) ([]float64, error) {
	if g.name == "syncthing" {
		return make([]float64, len(g.sites)), nil
	}
	before := g.cpuSince(nil)
	for _, s := range g.sites {
		if _, err := process.Run(ctx, s.command("mount", "--bind", s.path("disk"), s.path("disk"))); err != nil {
			return nil, err
		}
		defer process.Run(context.WithoutCancel(ctx), s.command("umount", "--lazy", s.path("disk")))
	}
	backoff.Sleep(ctx, settleTime)
	g.calm(ctx)
	used := g.cpuSince(before)
	g.v.logf("  a safety scan: %.2f s", used)
	return used, nil
}

func (v *versus) liveMany(ctx context.Context) error {
	tree := filepath.Join(v.dir, "many")
	defer os.RemoveAll(tree)
	if err := writeSmallFiles(tree, liveManyFiles); err != nil {
		return err
	}
	return v.eachSyncer(ctx, []syncer{{name: v.ours.name, binary: v.ours.binary, start: v.startRunners}}, tree, 2, func(g *group) error {
		g.calm(ctx)
		peaks := make([]int64, len(g.sites))
		backoff.Sleep(ctx, settleTime)
		for began := time.Now(); time.Since(began) < liveIdleTime && backoff.Sleep(ctx, time.Second); {
			for i, s := range g.sites {
				m, err := s.process.Memory()
				if err != nil {
					return err
				}
				peaks[i] = max(peaks[i], m.RSS)
			}
		}
		list, err := process.Run(ctx, g.sites[1].command(v.ours.binary, "folders", "ls"))
		if strings.Count(list, "up to date") != liveManyFolders {
			return fmt.Errorf("not all folders are up to date: %v\n%s", err, list)
		}
		g.record("20 idle folders of 500 files: the publisher's highest RSS", "MB", score.AtMost(120), float64(peaks[0])/1e6)
		g.record("the same: the follower's", "MB", score.AtMost(120), float64(peaks[1])/1e6)
		return nil
	})
}

// startRunners runs the sites' folder, and further ones, with folders run.
func (v *versus) startRunners(ctx context.Context, sites []*site) error {
	from, to := sites[0], sites[1]
	for _, s := range sites {
		if err := s.start(ctx, v.ours.binary, "folders", "run"); err != nil {
			return err
		}
		if _, err := s.process.Await(ctx, func(line string) bool { return strings.Contains(line, "running") }); err != nil {
			return err
		}
	}
	for i := range liveManyFolders {
		name := "folder"
		if i > 0 {
			name += strconv.Itoa(i)
			if err := writeSmallFiles(filepath.Join(from.home, name), liveManyFiles); err != nil {
				return err
			}
		}
		text, err := process.Run(ctx, from.command(v.ours.binary, "share", "-q", "--live", "--remember", name))
		if err == nil {
			_, err = process.Run(ctx, to.command(v.ours.binary, "follow", "--remember", strings.TrimSpace(text), name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
