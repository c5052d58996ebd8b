package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	liveFileSize = 100e6 // bytes of the file that is renamed
	// A group is calm when no site uses more than calmCPU seconds within calmTime.
	calmTime = 6 * time.Second
	calmCPU  = 0.15
)

// A group is one syncer at work.
type group struct {
	syncer
	v     *versus
	sites []*site
	// startsEmpty: the followers fetch the tree. A copy of their own would be private, and so be matched only coarsely.
	startsEmpty bool
}

// spread is the cost of one change.
type spread struct {
	seconds    float64 // until the last follower had it
	sent, both float64 // bytes of the publisher's packets: outgoing, and in both directions
	cpu        []float64
}

// record adds a figure to the syncer's column of a row.
func (g *group) record(what, unit string, target score.Goal, value float64) {
	t := &g.v.table
	i := slices.IndexFunc(t.lives, func(r score.Row) bool { return r.What == what })
	if i < 0 {
		i, t.lives = len(t.lives), append(t.lives, score.Row{What: what, Unit: unit, Goal: target})
	}
	r := &t.lives[i]
	if g.name == g.v.ours.name {
		r.Ours.Add(value)
	} else {
		r.Others.Of(g.name).Add(value)
	}
	g.v.logf("  %s, %s: %.2f %s", g.name, what, value, unit)
}

// eachSyncer runs f for each installed syncer, on hosts that begin with equal copies of tree. "" is Go's src,
// which a single follower fetches instead.
func (v *versus) eachSyncer(ctx context.Context, syncers []syncer, tree string, hosts int, f func(*group) error) error {
	startsEmpty := tree == "" && hosts == 2
	if tree == "" {
		root, err := process.Run(ctx, process.Command{Path: "go", Args: []string{"env", "GOROOT"}})
		if err != nil {
			return err
		}
		tree = filepath.Join(strings.TrimSpace(root), "src")
	}
	for _, s := range syncers {
		if _, err := exec.LookPath(s.binary); err != nil {
			v.table.note("A column of the live folders is missing: %s is not installed.", s.name)
			continue
		}
		err := (&group{syncer: s, v: v, startsEmpty: startsEmpty}).run(ctx, tree, hosts, f)
		if _, none := errors.AsType[*netns.UnavailableError](err); none {
			v.table.note("Rows of the live folders are missing: %v.", err)
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

func (g *group) run(ctx context.Context, tree string, hosts int, f func(*group) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(1+g.v.n)*stepMax)
	defer cancel()
	lab, err := netns.Open(netns.Options{Hosts: hosts, Parallel: true, Latency: func(_, _ int) time.Duration { return crowdRTT / 2 }})
	if err != nil {
		return err
	}
	defer lab.Close()
	for _, h := range lab.Hosts() {
		s := &site{Host: h}
		if s.home, err = os.MkdirTemp(g.v.dir, g.name); err != nil {
			return err
		}
		defer s.remove()
		fill := s.command("cp", "-rL", "--preserve=timestamps", "--no-preserve=mode", tree, "folder")
		if g.startsEmpty && len(g.sites) > 0 {
			fill = s.command("mkdir", "folder")
		}
		if _, err := process.Run(ctx, fill); err != nil {
			return err
		}
		h.SetLine(fabric.Line{Up: crowdDown, Down: crowdDown})
		g.sites = append(g.sites, s)
	}
	if err := g.start(ctx, g.sites); err != nil {
		return err
	}
	if _, err := g.add(ctx, "ready", 1, 0); err != nil {
		return err
	}
	return f(g)
}

// cpuSince returns each site's seconds beyond an earlier result, which may be nil.
func (g *group) cpuSince(before []float64) (used []float64) {
	for i, s := range g.sites {
		used = append(used, s.cpu())
		if before != nil {
			used[i] -= before[i]
		}
	}
	return used
}

func (g *group) calm(ctx context.Context) {
	for busy := g.pull == nil; busy; {
		before := g.cpuSince(nil)
		busy = backoff.Sleep(ctx, calmTime) && slices.Max(g.cpuSince(before)) > calmCPU
	}
}

// change measures an edit that gives a path another size, until a second after every follower has it.
func (g *group) change(ctx context.Context, at string, edit func(path string) error) (c spread, _ error) {
	g.calm(ctx)
	from := g.sites[0]
	traffic, cpu := from.Traffic(), g.cpuSince(nil)
	err := edit(from.path(at))
	want, missing := os.Stat(from.path(at))
	if err := errors.Join(err, missing); err != nil {
		return c, err
	}
	began := time.Now()
	var followers errgroup.Group
	for _, s := range g.sites[1:] {
		followers.Go(func() error {
			if g.pull != nil {
				return g.pull(ctx, from, s)
			}
			for backoff.Sleep(ctx, watchPeriod) {
				if got, err := os.Stat(s.path(at)); err == nil && got.Size() == want.Size() {
					return nil
				}
			}
			return fmt.Errorf("%s has not arrived:\n%s\n%s", at, from.process.Tail(), s.process.Tail())
		})
	}
	err = followers.Wait()
	c.seconds = time.Since(began).Seconds()
	backoff.Sleep(ctx, time.Second)
	c.sent, c.cpu = float64(from.Traffic().BytesOut-traffic.BytesOut), g.cpuSince(cpu)
	c.both = c.sent + float64(from.Traffic().BytesIn-traffic.BytesIn)
	for _, s := range g.sites[1:] {
		err = errors.Join(err, sameTree(s.path(at), from.path(at)))
	}
	return c, err
}

// add moves a new file into the folder.
func (g *group) add(ctx context.Context, at string, size int64, seed int) (spread, error) {
	draft := filepath.Join(g.sites[0].home, "draft")
	if err := writeFile(draft, size, byte(seed)); err != nil {
		return spread{}, err
	}
	return g.change(ctx, at, func(path string) error { return os.Rename(draft, path) })
}

// surround returns the edit that puts text before and after a file's content.
func surround(before, after string) func(path string) error {
	return func(path string) error {
		data, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, slices.Concat([]byte(before), data, []byte(after)), 0o644))
	}
}

// appendLine measures the smallest change.
func (g *group) appendLine(ctx context.Context) error {
	line, err := g.change(ctx, "net/http/server.go", surround("", "// one more line\n"))
	if err != nil {
		return err
	}
	g.record("a line appended to one file of 11,000", "kB", score.AtMost(10), line.both/1e3)
	g.record("the same: CPU of the publisher", "s", score.AtMost(0.2), line.cpu[0])
	g.record("the same: CPU of the follower", "s", score.AtMost(0.2), line.cpu[1])
	g.record("the same: delay", "s", score.AtMost(2), line.seconds)
	return nil
}

func (v *versus) noteLiveFolders() {
	v.table.note("Live folders: Go's `src`, in network namespaces with %s round trip. Bytes are those of the publisher's IP packets. Syncthing has its default delay of 10 s; `rsync -az --delete` starts at the moment of the change.", crowdRTT)
}

func (v *versus) liveEdits(ctx context.Context) error {
	v.noteLiveFolders()
	return v.eachSyncer(ctx, v.syncers(), "", 2, func(g *group) error {
		_, err := g.add(ctx, "large0", liveFileSize, 1)
		for i := 0; i < v.n && err == nil; i++ {
			old, name := g.sites[0].path(fmt.Sprint("large", i)), fmt.Sprint("large", i+1)
			err1 := g.appendLine(ctx)
			renamed, err2 := g.change(ctx, name, func(path string) error { return os.Rename(old, path) })
			shifted, err3 := g.change(ctx, name, surround("x", ""))
			if err := errors.Join(err1, err2, err3); err != nil {
				return err
			}
			g.record("a file of 100 MB renamed", "kB", score.AtMost(70), renamed.both/1e3)
			g.record("one byte inserted at its start", "MB", score.AtMost(2.2), shifted.both/1e6)
		}
		return err
	})
}

func (v *versus) liveCrowd(ctx context.Context) error {
	return v.eachSyncer(ctx, v.syncers(), "", 1+crowdPeers, func(g *group) error {
		for _, s := range g.sites {
			s.SetLine(fabric.Line{Up: crowdUp, Down: crowdDown})
		}
		for i := 0; i == 0 || (i < v.n && g.name == v.ours.name); i++ { // the others need minutes
			c, err := g.add(ctx, fmt.Sprint("large", i), crowdSize, 1+i)
			if err != nil {
				return err
			}
			g.record("50 MiB to 8 followers, 20 Mbit/s up: sent by the publisher", "copies", score.AtMost(1.3), c.sent/crowdSize)
			g.record("the same: last follower", "s", score.AtMost(0.5).Times(), c.seconds)
		}
		return nil
	})
}
