package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	wanFiles     = 1_000
	wanFilesMax  = 1.2             // seconds, for wanFiles
	wanSize      = 100 << 20       // bytes of the large file
	wanShareMin  = 91              // percent of the line rate
	wanPatience  = 3 * time.Minute // with either program, for any one fetch
	bitsPerByte  = 8
	percent      = 100
	roundsAtBest = 2 // round trips of a fetch that knows nothing but a CID: root, then all the rest
)

// wide is the emulated network, of two hosts.
type wide struct {
	rtt  time.Duration
	mbit float64
	lab  *netns.Lab
}

func (w wide) place(host, port int) place {
	h := w.lab.Hosts()[host]
	return place{on: h.Do, listen: fmt.Sprintf("/ip4/%s/tcp/%d", h.Addr(), port)}
}

// share is how much of the line's rate the fetch of so many bytes has used, in percent.
func (w wide) share(bytes int64, seconds float64) float64 {
	return percent * float64(bytes) * bitsPerByte / (w.mbit * 1e6) / seconds
}

// overWAN fetches small files, and a large one in chunks of either size, over a slow long link.
func (v *versus) overWAN(ctx context.Context) (err error) {
	v.wan.lab, err = netns.Open(netns.Options{Hosts: 2, Latency: func(_, _ int) time.Duration { return v.wan.rtt / 2 }})
	var none *netns.UnavailableError
	if errors.As(err, &none) {
		v.table.note("The wide-area rows are missing: %v.", err)
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.wan.lab.Close()) }()
	for _, h := range v.wan.lab.Hosts() {
		h.SetLine(fabric.Line{Up: int(v.wan.mbit * 1e6), Down: int(v.wan.mbit * 1e6)})
	}
	if err := v.wanSmall(ctx); err != nil {
		return err
	}
	plain, err := v.plainWAN(ctx, wanSize)
	if err != nil {
		return err
	}
	for _, chunks := range []string{"256 KiB", "1 MiB"} {
		if err := v.wanLarge(ctx, chunks, plain); err != nil {
			return err
		}
	}
	v.table.note("Wide area: %s round trip, %g Mbit/s each way, in network namespaces. Kubo's usual way is `get` of the small files, tried once, and `cat` of the large one; its best is `pin add`. Baseline: two round trips and the bytes at the link's rate (computed); a bare TCP connection.", v.wan.rtt, v.wan.mbit)
	return nil
}

func (v *versus) wanSmall(ctx context.Context) error {
	dir := filepath.Join(v.dir, "few")
	total, err := writeSmall(dir, wanFiles)
	if err != nil {
		return err
	}
	r := score.Row{What: fmt.Sprintf("get %d small files, wide area", wanFiles), Unit: "s", Goal: score.AtMost(wanFilesMax)}
	r.Baseline = roundsAtBest*v.wan.rtt.Seconds() + float64(total)*bitsPerByte/(v.wan.mbit*1e6)
	from, fromKubo := v.wan.place(0, 4001), v.wan.place(0, 4002)
	err = v.withSources(ctx, dir, from, fromKubo, func(s side, ours bool, source external.Daemon, cid string) error {
		return v.timeSmall(&r, ours, pin, func(w way, _ bool) (fetched, error) { return v.wanFetch(ctx, s, source, cid, w, dir) })
	})
	v.table.add(r)
	return err
}

func cat(cid, _ string) [][]string { return [][]string{{"cat", cid}} }

func (v *versus) wanLarge(ctx context.Context, chunks string, plain float64) error {
	path := filepath.Join(v.dir, "large")
	if err := writeFile(path, wanSize, 3); err != nil {
		return err
	}
	defer os.Remove(path)
	r := score.Row{What: fmt.Sprintf("%s in chunks of %s, wide area", sizeName(wanSize), chunks), Unit: "% of the link", More: true,
		Goal: score.AtLeast(wanShareMin), Baseline: plain}
	chunked := *v // the same run with other words for add
	chunked.ours.add, chunked.kubo.add = v.ours.add256KiB, v.kubo.add256KiB
	if chunks == "1 MiB" {
		chunked.ours.add, chunked.kubo.add = v.ours.add1MiB, v.kubo.add1MiB
	}
	from, fromKubo := v.wan.place(0, 4001), v.wan.place(0, 4002)
	err := chunked.withSources(ctx, path, from, fromKubo, func(s side, ours bool, source external.Daemon, cid string) error {
		ways := map[*score.Sample]way{&r.Ours: cat}
		if !ours {
			ways = map[*score.Sample]way{r.Others.Of(usualWay): cat, r.Others.Of(bestWay): pin}
		}
		for to, w := range ways {
			f, err := v.wanFetch(ctx, s, source, cid, w, "")
			if err != nil {
				return err
			}
			to.Add(v.wan.share(wanSize, f.took.Seconds()))
		}
		return nil
	})
	v.table.add(r)
	return err
}

// wanFetch fetches from the other end of the line. Running out of patience is an error except for
// Kubo's get, whose time is then a lower bound.
func (v *versus) wanFetch(ctx context.Context, s side, source external.Daemon, cid string, w way, want string) (fetched, error) {
	f, err := v.fetch(ctx, s, v.wan.place(1, 4001), source, cid, w, want, wanPatience)
	v.logf("  wide area %s %s: %.2f s", s.name, w(cid, "")[0][0], f.took.Seconds())
	if err == nil && f.over && s.name == v.ours.name {
		err = errors.New("fetch over the wide area: not done after " + wanPatience.String())
	}
	return f, err
}
