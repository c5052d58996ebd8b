package main

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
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
	streamShareMin   = 70   // percent of what a libp2p stream carries
	peakRatioMax     = 1.15 // times Kubo's memory
	idleMemoryMax    = 70   // MB
	binarySizeMax    = 65   // MB, without symbols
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
	took := score.Row{What: "add " + sizeName(v.size) + ", durable", Unit: "s", Goal: score.AtMost(addRatioMax).Times()}
	peak := score.Row{What: "peak memory while adding it", Unit: "MB", Goal: score.AtMost(peakRatioMax).Times()}
	against := score.Row{What: "the same against write and fsync", Unit: "times", Goal: score.AtMost(addPlainMax), Baseline: 1}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var synced, written score.Sample
	err = v.each(func(s side, ours bool) error {
		seconds, withSync, peakMB, err := v.addOnce(ctx, s, path)
		if err != nil {
			return err
		}
		column(&took, ours).Add(seconds)
		column(&peak, ours).Add(peakMB)
		if !ours {
			synced.Add(withSync)
			return nil
		}
		plain, err := v.plainWrite(data)
		written.Add(plain)
		against.Ours.Add(seconds / plain)
		return err
	})
	if err != nil {
		return err
	}
	took.Baseline = max(slices.Min(written.Values), plainHash(data))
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
	rate := score.Row{What: "get " + sizeName(v.size) + ", loopback", Unit: "MB/s", More: true, Goal: score.AtLeast(loopbackRatioMin).Times()}
	pinned := score.Row{What: "pin " + sizeName(v.size) + ", loopback", Unit: "MB/s", More: true}
	peak := score.Row{What: "peak memory while fetching it", Unit: "MB", Goal: score.AtMost(peakRatioMax).Times()}
	catPeak := score.Row{What: "peak memory while `cat` fetches it", Unit: "MB", Goal: peak.Goal}
	share := score.Row{What: "the same against a libp2p stream", Unit: "% of its rate", More: true, Goal: score.AtLeast(streamShareMin)}
	pinShare := score.Row{What: "the same against a libp2p stream", Unit: "% of its rate", More: true}
	err := v.withSources(ctx, path, place{}, place{}, func(s side, ours bool, source external.Daemon, cid string) error {
		got, err := v.fetch(ctx, s, place{}, source, cid, get, path, stepMax)
		if err != nil {
			return err
		}
		pins, err := v.fetch(ctx, s, place{}, source, cid, pin, "", stepMax)
		if err != nil {
			return err
		}
		read, err := v.fetch(ctx, s, place{}, source, cid, cat, "", stepMax)
		if err != nil {
			return err
		}

		mbps := func(f fetched) float64 { return float64(v.size) / mb / f.took.Seconds() }
		v.logf("  loopback %s: get %.0f MB/s, %.0f MB; pin %.0f MB/s; cat %.0f MB/s, %.0f MB",
			s.name, mbps(got), float64(got.peak)/mb, mbps(pins), mbps(read), float64(read.peak)/mb)
		column(&catPeak, ours).Add(float64(read.peak) / mb)
		column(&rate, ours).Add(mbps(got))
		column(&pinned, ours).Add(mbps(pins))
		column(&peak, ours).Add(float64(got.peak) / mb)
		if !ours {
			return nil
		}
		stream, err := v.plainStream(ctx, path, "")
		if err != nil {
			return err
		}
		v.logf("  loopback libp2p stream: %.0f MB/s", stream)
		share.Ours.Add(percent * mbps(got) / stream)
		pinShare.Ours.Add(percent * mbps(pins) / stream)
		return nil
	})
	if err != nil {
		return err
	}
	if rate.Baseline, err = v.plainCopy(path); err != nil {
		return err
	}
	share.Baseline, pinShare.Baseline = percent, percent
	v.table.add(rate, share, pinned, pinShare, peak, catPeak)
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
	rate := score.Row{What: "get " + sizeName(v.size) + ", loopback, `--in-place`", Unit: "MB/s", More: true, Goal: score.AtLeast(loopbackRatioMin).Times()}
	against := score.Row{What: "its time against a stream that is hashed, written and synced", Unit: "times", Goal: score.AtMost(inPlacePlainMax), Baseline: 1}
	var limits score.Sample
	err := v.withSources(ctx, path, place{}, place{}, func(s side, ours bool, source external.Daemon, cid string) error {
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
		column(&rate, ours).Add(mbps)
		column(&against, ours).Add(limit / mbps)
		limits.Add(limit)
		return nil
	})
	if err != nil {
		return err
	}
	rate.Baseline = limits.Values.Median()
	v.table.add(rate, against)
	v.table.note("In place: Kubo runs a plain `get`. Baseline, after each fetch: the file over a libp2p stream with libp2p's defaults, hashed, written past the page cache and synced, at %s MB/s.", limits)
	return nil
}

// withSources adds path to a peer of each side, and runs f for both in turn, v.n times.
func (v *versus) withSources(ctx context.Context, path string, at, atKubo place, f func(s side, ours bool, source external.Daemon, cid string) error) (err error) {
	sources := map[string]external.Daemon{}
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
	against := score.Row{What: "the same against `tar x` and one `syncfs`", Unit: "times", Goal: score.AtMost(smallPlainMax), Baseline: 1}
	var limits score.Sample
	r := score.Row{What: fmt.Sprintf("get %d small files, loopback", smallFiles), Unit: "s", Goal: score.AtMost(smallTimeMax)}
	err := v.withSources(ctx, dir, place{}, place{}, func(s side, ours bool, source external.Daemon, cid string) error {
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
			column(&against, ours).Add(f.took.Seconds() / limit)
			limits.Add(limit)
			return f, err
		})
	})
	if err != nil {
		return err
	}
	r.Baseline = limits.Values.Median()
	v.table.add(r, against)
	v.table.note("Small files: %d of 200 B to 8 KB, 100 in a folder. Kubo's usual way is `get`, tried once; its best is `pin add`, then `get`. Baseline, after each fetch: `tar x` of the same files and one `syncfs`, in %s s.", smallFiles, limits)
	return nil
}

// timeSmall times one repetition of fetching small files. Kubo's usual way takes minutes, and is tried only once.
func (v *versus) timeSmall(r *score.Row, ours bool, kuboBest way, fetch func(w way, usual bool) (fetched, error)) error {
	w, to := way(get), column(r, ours)
	if !ours && !v.table.paired {
		w, to = kuboBest, r.Others.Of(bestWay)
	}
	f, err := fetch(w, false)
	if err != nil {
		return err
	}
	to.Add(f.took.Seconds())
	if !ours && len(r.Others.Of(usualWay).Values) == 0 {
		f, err = fetch(get, true)
		*r.Others.Of(usualWay) = score.Sample{Values: report.Sample{f.took.Seconds()}, TimedOut: f.over}
	}
	return err
}

// memory looks at daemons that do nothing, and at the binaries.
func (v *versus) memory(ctx context.Context) error {
	idle := score.Row{What: "memory when idle", Unit: "MB", Goal: score.AtMost(idleMemoryMax)}
	err := v.each(func(s side, ours bool) error {
		rss, err := v.idleMemory(ctx, s)
		column(&idle, ours).Add(rss)
		return err
	})
	if err != nil {
		return err
	}
	v.table.add(idle)
	binary := score.Row{What: "binary, without symbols", Unit: "MB", Goal: score.AtMost(binarySizeMax)}
	for i, s := range []side{v.ours, v.kubo} {
		size, err := strippedSize(s.binary)
		if err != nil {
			return err
		}
		column(&binary, i == 0).Add(float64(size) / mb)
	}
	v.table.add(binary)
	v.table.note("Memory is the resident set of the daemon: after %s idle, or its peak. Both binaries come from a plain `go build`.", v.idle)
	return nil
}

// strippedSize returns the bytes of a program without its symbols and debugging data, which only an ELF file is searched
// for.
func strippedSize(binary string) (int64, error) {
	info, err := os.Stat(binary)
	if err != nil {
		return 0, err
	}
	size := info.Size()

	f, err := elf.Open(binary)
	if _, other := errors.AsType[*elf.FormatError](err); other {
		return size, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()

	for _, section := range f.Sections {
		if section.Flags&elf.SHF_ALLOC == 0 {
			size -= int64(section.FileSize)
		}
	}
	return size, nil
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
