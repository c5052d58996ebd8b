package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const mountRatioMin = 2

// mount reads content that the repo has through a new mount.
func (v *versus) mount(ctx context.Context) error {
	if _, err := os.Stat("/dev/fuse"); err != nil || v.table.paired {
		v.table.note("Mounts were left out: they need /dev/fuse and Kubo.")
		return nil
	}

	dir := filepath.Join(v.dir, "mounted")
	defer os.RemoveAll(dir)
	if _, err := writeSmall(filepath.Join(dir, "small"), smallFiles); err != nil {
		return err
	}
	if err := writeFile(filepath.Join(dir, "large"), v.size, 3); err != nil {
		return err
	}

	goal := score.AtLeast(mountRatioMin).Times()
	read := score.Row{What: "first read of " + sizeName(v.size) + " through a mount", Unit: "MB/s", More: true, Goal: goal}
	list := score.Row{What: fmt.Sprintf("first `ls -lR` of %d files through a mount", smallFiles), Unit: "files/s", More: true, Goal: goal}
	var plainRead, plainList score.Sample
	ways := []struct {
		side       side
		add        []string
		read, list *score.Sample
	}{
		{v.ours, v.ours.add, &read.Ours, &list.Ours},
		{v.kubo, v.kubo.add, read.Others.Of(usualWay), list.Others.Of(usualWay)},
		{v.kubo, v.kubo.add1MiB, read.Others.Of(bestWay), list.Others.Of(bestWay)},
	}

	for range v.n {
		for _, w := range ways {
			err := v.withMount(ctx, w.side, w.add, dir, func(at string) error { return v.timeFolder(ctx, at, dir, w.read, w.list) })
			if err != nil {
				return fmt.Errorf("%s: %w", w.side.name, err)
			}
		}
		if err := errors.Join(preload(dir), v.timeFolder(ctx, dir, dir, &plainRead, &plainList)); err != nil {
			return err
		}
	}

	read.Baseline, list.Baseline = plainRead.Values.Median(), plainList.Values.Median()
	v.table.add(read, list)
	v.table.note("Mounts: a running daemon has just added the content. Kubo's best way has chunks of 1 MiB and raw leaves. Baseline: `cat` and `ls -lR` of the originals, in the page cache.")
	return nil
}

// withMount adds a folder to a new daemon, and calls f with the place at which that shows it.
func (v *versus) withMount(ctx context.Context, s side, add []string, dir string, f func(at string) error) (err error) {
	p, done, err := v.start(ctx, s, place{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }() // Kubo unmounts as it stops
	added, err := command(ctx, p, add, dir)
	if err != nil {
		return err
	}
	cid := external.LastLine(added)
	top, err := os.MkdirTemp(v.dir, "mount")
	if err = errors.Join(err, settle(ctx)); err != nil {
		return err
	}

	ours, isOurs := p.(*process.P2PNode)
	if !isOurs {
		words := []string{"mount"}
		for _, name := range []string{"ipfs", "ipns", "mfs"} {
			words = append(words, "--"+name+"-path", filepath.Join(top, name))
			err = errors.Join(err, os.Mkdir(filepath.Join(top, name), 0o755))
		}
		if _, mounting := command(ctx, p, words); err != nil || mounting != nil {
			return errors.Join(err, mounting)
		}
		return f(filepath.Join(top, "ipfs", cid))
	}

	mount, err := process.Start(ctx, process.Command{Path: ours.Binary, Args: []string{"--repo", ours.Repo, "mount", cid, top}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, mount.Stop()) }()
	if _, err := mount.Await(ctx, func(line string) bool { return strings.Contains(line, "mounted at") }); err != nil {
		return err
	}
	return f(top)
}

// timeFolder adds the rates of cat and ls -lR in a folder to the samples, and then compares it with the original.
func (v *versus) timeFolder(ctx context.Context, at, original string, read, list *score.Sample) error {
	seconds := func(program string, args ...string) (float64, error) {
		start := time.Now()
		_, err := process.Run(ctx, process.Command{Path: program, Args: args, Stdout: io.Discard})
		return time.Since(start).Seconds(), err
	}

	reading, err := seconds("sh", "-c", `exec cat "$0" >/dev/null`, filepath.Join(at, "large"))
	if err != nil {
		return err
	}
	listing, err := seconds("ls", "-lR", filepath.Join(at, "small"))
	if err != nil {
		return err
	}
	read.Add(float64(v.size) / mb / reading)
	list.Add(smallFiles / listing)
	v.logf("  mount %s: cat %.2f s, ls -lR %.2f s", at, reading, listing)
	return sameTree(at, original)
}
