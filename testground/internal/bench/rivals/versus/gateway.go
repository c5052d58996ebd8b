package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	// Sizes in bytes.
	pageSize  = 10_000
	largeSize = 100 << 20
	rangeSize = 64_000

	siteFiles   = 1000
	gatewayWarm = time.Second
	gatewayTime = 3 * time.Second
)

// A workload is content, and the requests that visitors make for it.
type workload struct {
	name  string
	write func(path string) error
	conns int
	first int // requests of a first visit, which finds nothing in memory
	// request returns the request with a number, whose path is relative to the content.
	request func(number int) request
	// goal holds for content in memory. In all other rows p2pnode must be as fast as Kubo.
	goal  score.Goal
	rival string
}

func (v *versus) workloads() []workload {
	file := func(size int64) func(string) error {
		return func(path string) error { return writeFile(path, size, 4) }
	}
	always := func(r request) func(int) request { return func(int) request { return r } }
	randomRange := func(number int) request {
		from := rand.New(rand.NewPCG(uint64(number), 1)).Int64N(v.size - rangeSize)
		return request{size: rangeSize, from: from, ranged: true}
	}
	siteFile := func(number int) request { return request{path: "/" + siteName(number%siteFiles), size: pageSize} }
	times := func(ratio float64) score.Goal { return score.AtLeast(ratio).Times() }

	return []workload{
		{name: "10 kB", write: file(pageSize), conns: 16, first: 1, request: always(request{size: pageSize}), goal: times(0.5), rival: nginxName},
		{name: "100 MiB, four at once", write: file(largeSize), conns: 4, first: 4, request: always(request{size: largeSize}), goal: times(1.2), rival: usualWay},
		{name: "64 kB at random offsets of " + sizeName(v.size), write: file(v.size), conns: 16, first: 200, request: randomRange, goal: times(5), rival: usualWay},
		{name: "CAR of 100 MiB, four at once", write: file(largeSize), conns: 4, first: 4, request: always(request{path: carQuery, size: largeSize}), goal: times(1), rival: usualWay},
		{name: "site of 1,000 files", write: writeSite, conns: 16, first: siteFiles, request: siteFile, goal: times(1), rival: usualWay},
	}
}

// carQuery asks a gateway for a CAR. nginx ignores it, and sends the file.
const carQuery = "?format=car"

func siteName(number int) string { return fmt.Sprintf("page%04d.txt", number) }

func writeSite(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	random, page := rand.NewChaCha8([32]byte{5}), make([]byte, pageSize)
	for i := range siteFiles {
		random.Read(page)
		if err := os.WriteFile(filepath.Join(dir, siteName(i)), page, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// gateway measures the HTTP gateways, and nginx with the same files.
func (v *versus) gateway(ctx context.Context) (err error) {
	root := filepath.Join(v.dir, "www")
	if err := os.Mkdir(root, 0o755); err != nil {
		return err
	}
	web, err := startFileServer(ctx, v.dir, root)
	if errors.Is(err, errNoNginx) {
		v.table.note("A column of the gateway is missing: %v.", err)
	} else if err != nil {
		return err
	} else {
		defer func() { err = errors.Join(err, web.Stop()) }()
	}

	for i, w := range v.workloads() {
		g := gatewayRun{v: v, w: w, nginx: web, path: filepath.Join(root, fmt.Sprint(i))}
		if err := g.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	if web != nil {
		if err := v.behindProxy(ctx); err != nil {
			return fmt.Errorf("behind nginx: %w", err)
		}
	}
	v.table.note("Gateway: the load comes from the same machine, on 16 connections unless stated. From the repo: %s after %s of warming up. "+
		"The other rows time a first visit: to a restarted daemon after its files have left the page cache, and to a new daemon that is connected to the source.", gatewayTime, gatewayWarm)
	return nil
}

// gatewayRun is the measurement of one workload.
type gatewayRun struct {
	v     *versus
	w     workload
	nginx *nginx // nil if it is not installed
	path  string // of the content

	warm, cold, remote score.Row
}

func (g *gatewayRun) run(ctx context.Context) error {
	row := func(from string) score.Row {
		return score.Row{What: g.w.name + ", " + from, More: true, Goal: score.AtLeast(1).Times(), Rival: usualWay}
	}
	g.warm, g.cold, g.remote = row("from the repo"), row("from a cold disk"), row("from a peer")
	g.warm.Goal, g.warm.Rival = g.w.goal, g.w.rival
	rows := []*score.Row{&g.warm, &g.cold, &g.remote}
	if !g.wants(rows...) {
		return nil
	}

	if err := g.w.write(g.path); err != nil {
		return err
	}
	defer os.RemoveAll(g.path)
	err := g.v.withSources(ctx, g.path, place{}, place{}, func(s side, ours bool, source external.Daemon, cid string) error {
		if err := g.measureDaemon(ctx, s, ours, source, "/ipfs/"+cid); err != nil || ours {
			return err
		}
		return g.measureNginx(ctx)
	})

	for _, r := range rows {
		if g.wants(r) {
			g.v.table.serves = append(g.v.table.serves, *r)
		}
	}
	return err
}

// wants reports whether the command line selects any of the rows.
func (g *gatewayRun) wants(rows ...*score.Row) bool {
	return slices.ContainsFunc(rows, func(r *score.Row) bool { return g.v.rows.MatchString(r.What) })
}

func (g *gatewayRun) measureDaemon(ctx context.Context, s side, ours bool, source external.Daemon, prefix string) (err error) {
	loadOf := func(d external.Daemon) load { return g.load(strings.TrimPrefix(d.Gateway(), "http://"), prefix) }
	if g.wants(&g.cold) {
		if err := errors.Join(source.Stop(), source.Start(ctx), evict(ctx, g.v.dir)); err != nil {
			return err
		}
		if err := g.firstVisit(ctx, loadOf(source), column(&g.cold, ours)); err != nil {
			return err
		}
	}
	if g.wants(&g.warm) {
		if err := g.sustained(ctx, loadOf(source), column(&g.warm, ours)); err != nil {
			return err
		}
	}
	if !g.wants(&g.remote) {
		return nil
	}

	front, done, err := g.v.start(ctx, s, place{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	if err := front.Connect(ctx, source.Addr()); err != nil {
		return err
	}
	return g.firstVisit(ctx, loadOf(front), column(&g.remote, ours))
}

func (g *gatewayRun) measureNginx(ctx context.Context) error {
	if g.nginx == nil || g.v.table.paired {
		return nil
	}
	l := g.load(g.nginx.addr, "/"+filepath.Base(g.path))
	if g.wants(&g.cold) {
		if err := evict(ctx, g.v.dir); err != nil {
			return err
		}
		if err := g.firstVisit(ctx, l, g.cold.Others.Of(nginxName)); err != nil {
			return err
		}
	}
	if !g.wants(&g.warm) {
		return nil
	}
	return g.sustained(ctx, l, g.warm.Others.Of(nginxName))
}

// load returns the workload for a server that has its content at a path.
func (g *gatewayRun) load(addr, prefix string) load {
	return load{addr: addr, conns: g.w.conns, request: func(number int) request {
		r := g.w.request(number)
		r.path = prefix + r.path
		return r
	}}
}

func (g *gatewayRun) firstVisit(ctx context.Context, l load, rates *score.Sample) error {
	rate, err := l.run(ctx, g.w.first, stepMax)
	rates.Add(rate)
	return err
}

// sustained measures a server whose files are all in the page cache.
func (g *gatewayRun) sustained(ctx context.Context, l load, rates *score.Sample) error {
	if err := preload(g.v.dir); err != nil {
		return err
	}
	if _, err := l.run(ctx, math.MaxInt, gatewayWarm); err != nil {
		return err
	}
	rate, err := l.run(ctx, math.MaxInt, gatewayTime)
	g.v.logf("  %s at %s: %.1f requests/s", g.w.name, l.addr, rate)
	rates.Add(rate)
	return err
}
