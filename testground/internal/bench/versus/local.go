package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

const (
	smallFiles   = 10_000
	smallTimeMax = 2.5 // seconds, for smallFiles

	addRatioMax      = 0.6
	addPlainMax      = 1.15 // times write and fsync
	inPlacePlainMax  = 1.15 // times a libp2p stream that is hashed, written and synced
	smallPlainMax    = 2    // times tar and syncfs
	loopbackRatioMin = 5
	streamShareMin   = 70  // percent of what a libp2p stream carries
	busyMemoryMax    = 250 // MB
	idleMemoryMax    = 70
	binarySizeMax    = 75
)

const mb = 1e6 // bytes

func sizeName(bytes int64) string {
	if bytes%(1<<30) == 0 {
		return fmt.Sprintf("%d GiB", bytes>>30)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}

// each runs f for both sides in turn, v.n times, so that what else the machine does meets both.
func (v *versus) each(f func(s side, ours bool) error) error {
	for range v.n {
		if err := errors.Join(f(v.ours, true), f(v.kubo, false)); err != nil {
			return err
		}
	}
	return nil
}

// add adds a large file.
func (v *versus) add(ctx context.Context) error {
	path := filepath.Join(v.dir, "large")
	if err := writeFile(path, v.size, 1); err != nil {
		return err
	}
	defer os.Remove(path)
	took := row{what: "add " + sizeName(v.size) + ", durable", unit: "s", goal: goal{bound: addRatioMax, ratio: true}}
	peak := row{what: "peak memory while adding it", unit: "MB", goal: goal{bound: busyMemoryMax}}
	against := row{what: "the same against write and fsync", unit: "times", goal: goal{bound: addPlainMax}, plain: 1}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var synced, written sample
	err = v.each(func(s side, ours bool) error {
		seconds, withSync, peakMB, err := v.addOnce(ctx, s, path)
		if err != nil {
			return err
		}
		took.of(ours).add(seconds)
		peak.of(ours).add(peakMB)
		if !ours {
			synced.add(withSync)
			return nil
		}
		plain, err := v.plainWrite(data)
		written.add(plain)
		against.ours.add(seconds / plain)
		return err
	})
	if err != nil {
		return err
	}
	took.plain = max(slices.Min(written.values), plainHash(data))
	v.table.add(took, against, peak)
	v.table.note("`add`: p2pnode has synced the data when the CID is printed. Kubo's default does not sync: followed by a `sync` it takes %s s. Baseline: write and fsync the same bytes, or hash them on all cores, whichever is slower. Write and fsync follows each `add`, and takes %s s.", synced, written)
	return nil
}

// addOnce returns what an add took, in seconds, what it took until all was on the disk, and the
// daemon's memory.
func (v *versus) addOnce(ctx context.Context, s side, path string) (seconds, withSync, peakMB float64, err error) {
	p, done, err := v.start(ctx, s, place{})
	if err != nil {
		return 0, 0, 0, err
	}
	defer func() { err = errors.Join(err, done()) }()
	if err := settle(ctx); err != nil {
		return 0, 0, 0, err
	}
	start := time.Now()
	if _, err := command(ctx, p, s.add, path); err != nil {
		return 0, 0, 0, err
	}
	seconds = time.Since(start).Seconds()
	if err := settle(ctx); err != nil {
		return 0, 0, 0, err
	}
	withSync = time.Since(start).Seconds()
	m, err := p.Memory()
	v.logf("  add %s: %.2f s, %.0f MB", s.name, seconds, float64(m.Peak)/mb)
	return seconds, withSync, float64(m.Peak) / mb, err
}

// loopback fetches a large file from the peer next door.
func (v *versus) loopback(ctx context.Context) error {
	path := filepath.Join(v.dir, "large")
	if err := writeFile(path, v.size, 2); err != nil {
		return err
	}
	defer os.Remove(path)
	rate := row{what: "get " + sizeName(v.size) + ", loopback", unit: "MB/s", more: true, goal: goal{bound: loopbackRatioMin, ratio: true, least: true}}
	pinned := row{what: "pin " + sizeName(v.size) + ", loopback", unit: "MB/s", more: true}
	peak := row{what: "peak memory while fetching it", unit: "MB", goal: goal{bound: busyMemoryMax}}
	share := row{what: "the same against a libp2p stream", unit: "% of its rate", more: true, goal: goal{bound: streamShareMin, least: true}}
	pinShare := row{what: "the same against a libp2p stream", unit: "% of its rate", more: true}
	err := v.withSources(ctx, path, place{}, place{}, func(s side, ours bool, source peer, cid string) error {
		got, err := v.fetch(ctx, s, place{}, source, cid, get, path, stepMax)
		if err != nil {
			return err
		}
		pins, err := v.fetch(ctx, s, place{}, source, cid, pin, "", stepMax)
		if err != nil {
			return err
		}
		mbps := func(f fetched) float64 { return float64(v.size) / mb / f.took.Seconds() }
		v.logf("  loopback %s: get %.0f MB/s, pin %.0f MB/s, %.0f MB", s.name, mbps(got), mbps(pins), float64(got.peak)/mb)
		rate.of(ours).add(mbps(got))
		pinned.of(ours).add(mbps(pins))
		peak.of(ours).add(float64(got.peak) / mb)
		if !ours {
			return nil
		}
		stream, err := v.plainStream(ctx, path, "")
		if err != nil {
			return err
		}
		v.logf("  loopback libp2p stream: %.0f MB/s", stream)
		share.ours.add(percent * mbps(got) / stream)
		pinShare.ours.add(percent * mbps(pins) / stream)
		return nil
	})
	if err != nil {
		return err
	}
	if rate.plain, err = v.plainCopy(path); err != nil {
		return err
	}
	share.plain, pinShare.plain = percent, percent
	v.table.add(rate, share, pinned, pinShare, peak)
	v.table.note("Loopback: into an empty repo and, for `get`, a file. Baseline: the same bytes over a bare TCP connection into a file. The libp2p stream is measured right after both, over TCP between two processes with libp2p's defaults; its data is neither hashed nor stored.")
	return nil
}

// inPlace fetches a large file without a copy in the repo, and measures its limit after each fetch.
func (v *versus) inPlace(ctx context.Context) error {
	path := filepath.Join(v.dir, "large")
	if err := writeFile(path, v.size, 2); err != nil {
		return err
	}
	defer os.Remove(path)
	rate := row{what: "get " + sizeName(v.size) + ", loopback, `--in-place`", unit: "MB/s", more: true, goal: goal{bound: loopbackRatioMin, ratio: true, least: true}}
	against := row{what: "its time against a stream that is hashed, written and synced", unit: "times", goal: goal{bound: inPlacePlainMax}, plain: 1}
	var limits sample
	err := v.withSources(ctx, path, place{}, place{}, func(s side, ours bool, source peer, cid string) error {
		w := way(getInPlace)
		if !ours && !v.table.paired {
			w = get
		}
		got, err := v.fetch(ctx, s, place{}, source, cid, w, path, stepMax)
		if err != nil {
			return err
		}
		limit, err := v.plainStream(ctx, path, filepath.Join(v.dir, "streamed"))
		if err != nil {
			return err
		}
		mbps := float64(v.size) / mb / got.took.Seconds()
		v.logf("  in place %s: %.0f MB/s, limit %.0f MB/s", s.name, mbps, limit)
		rate.of(ours).add(mbps)
		against.of(ours).add(limit / mbps)
		limits.add(limit)
		return nil
	})
	if err != nil {
		return err
	}
	rate.plain = limits.values.Median()
	v.table.add(rate, against)
	v.table.note("In place: Kubo runs a plain `get`. Baseline, after each fetch: the file over a libp2p stream with libp2p's defaults, hashed, written past the page cache and synced, at %s MB/s.", limits)
	return nil
}

// withSources adds path to a peer of each side, and runs f for both in turn, v.n times.
func (v *versus) withSources(ctx context.Context, path string, at, atKubo place, f func(s side, ours bool, source peer, cid string) error) (err error) {
	sources := map[string]peer{}
	cids := map[string]string{}
	for i, s := range []side{v.ours, v.kubo} {
		p, done, err2 := v.start(ctx, s, []place{at, atKubo}[i])
		if err2 != nil {
			return err2
		}
		defer func() { err = errors.Join(err, done()) }()
		cid, err2 := command(ctx, p, s.add, path)
		if err2 != nil {
			return err2
		}
		sources[s.name], cids[s.name] = p, external.LastLine(cid)
	}
	if err := settle(ctx); err != nil {
		return err
	}
	return v.each(func(s side, ours bool) error { return f(s, ours, sources[s.name], cids[s.name]) })
}

// small fetches many small files.
func (v *versus) small(ctx context.Context) error {
	dir := filepath.Join(v.dir, "small")
	if _, err := writeSmall(dir, smallFiles); err != nil {
		return err
	}
	archive := dir + ".tar"
	if err := tool(ctx, "tar", "-cf", archive, "-C", dir, "."); err != nil {
		return err
	}
	against := row{what: "the same against `tar x` and one `syncfs`", unit: "times", goal: goal{bound: smallPlainMax}, plain: 1}
	var limits sample
	r := row{what: fmt.Sprintf("get %d small files, loopback", smallFiles), unit: "s", goal: goal{bound: smallTimeMax}}
	err := v.withSources(ctx, dir, place{}, place{}, func(s side, ours bool, source peer, cid string) error {
		return v.timeSmall(&r, ours, pinThenGet, func(w way, usual bool) (fetched, error) {
			if usual {
				return v.fetch(ctx, s, place{}, source, cid, w, dir, v.patience)
			}
			f, err := v.fetch(ctx, s, place{}, source, cid, w, dir, stepMax)
			if err != nil {
				return f, err
			}
			limit, err := v.plainTree(ctx, archive)
			v.logf("  small %s: %.2f s, limit %.2f s", s.name, f.took.Seconds(), limit)
			against.of(ours).add(f.took.Seconds() / limit)
			limits.add(limit)
			return f, err
		})
	})
	if err != nil {
		return err
	}
	r.plain = limits.values.Median()
	v.table.add(r, against)
	v.table.note("Small files: %d of 200 B to 8 KB, 100 in a folder. Kubo's usual way is `get`, tried once; its best is `pin add`, then `get`. Baseline, after each fetch: `tar x` of the same files and one `syncfs`, in %s s.", smallFiles, limits)
	return nil
}

// timeSmall times one repetition of fetching small files. Kubo's usual way takes minutes, and is tried only once.
func (v *versus) timeSmall(r *row, ours bool, kuboBest way, fetch func(w way, usual bool) (fetched, error)) error {
	w, to := way(get), r.of(ours)
	if !ours && !v.table.paired {
		w, to = kuboBest, &r.best
	}
	f, err := fetch(w, false)
	if err != nil {
		return err
	}
	to.add(f.took.Seconds())
	if !ours && len(r.usual.values) == 0 {
		f, err = fetch(get, true)
		r.usual = sample{report.Sample{f.took.Seconds()}, f.over}
	}
	return err
}

// memory looks at daemons that do nothing, and at the binaries.
func (v *versus) memory(ctx context.Context) error {
	idle := row{what: "memory when idle", unit: "MB", goal: goal{bound: idleMemoryMax}}
	err := v.each(func(s side, ours bool) error {
		rss, err := v.idleMemory(ctx, s)
		idle.of(ours).add(rss)
		return err
	})
	if err != nil {
		return err
	}
	v.table.add(idle)
	binary := row{what: "binary", unit: "MB", goal: goal{bound: binarySizeMax}}
	for i, s := range []side{v.ours, v.kubo} {
		info, err := os.Stat(s.binary)
		if err != nil {
			return err
		}
		binary.of(i == 0).add(float64(info.Size()) / mb)
	}
	v.table.add(binary)
	v.table.note("Memory is the resident set of the daemon: after %s idle, or its peak. Both binaries come from a plain `go build`.", v.idle)
	return nil
}

func (v *versus) idleMemory(ctx context.Context, s side) (rss float64, err error) {
	p, done, err := v.start(ctx, s, place{})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, done()) }()
	if !backoff.Sleep(ctx, v.idle) {
		return 0, ctx.Err()
	}
	m, err := p.Memory()
	return float64(m.RSS) / mb, err
}
