package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	// proxyRequests take about a second of CPU time, which the kernel counts in hundredths.
	proxyRequests = 20_000
	proxyCostMax  = 1.25 // times the daemon's CPU time for a direct request
)

// behindProxy measures a small file behind nginx: its rate, and its cost to the daemon beside that of a direct request.
func (v *versus) behindProxy(ctx context.Context) error {
	rate := score.Row{What: "10 kB, behind nginx", More: true, Goal: score.AtLeast(1).Times(), Rival: usualWay}
	cost := score.Row{What: "gateway's CPU time for 10 kB, behind nginx against direct", Unit: "times", Goal: score.AtMost(proxyCostMax)}
	if !v.rows.MatchString(rate.What) {
		return nil
	}
	path := filepath.Join(v.dir, "page")
	if err := writeFile(path, pageSize, 4); err != nil {
		return err
	}
	defer os.Remove(path)

	err := v.withSources(ctx, path, place{}, place{}, func(_ side, ours bool, source external.Daemon, cid string) (err error) {
		addr := strings.TrimPrefix(source.Gateway(), "http://")
		proxy, err := startProxy(ctx, v.dir, addr)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, proxy.Stop()) }()

		_, direct, err := askForPage(ctx, source, addr, cid)
		if err != nil {
			return err
		}
		perSecond, proxied, err := askForPage(ctx, source, proxy.addr, cid)
		if err != nil {
			return err
		}

		column(&rate, ours).Add(perSecond)
		if direct > 0 {
			column(&cost, ours).Add(proxied / direct)
		}
		return nil
	})
	v.table.serves = append(v.table.serves, rate)
	v.table.add(cost)
	return err
}

// askForPage sends proxyRequests to addr, after warming up. It returns their rate, and the daemon's CPU time in seconds.
func askForPage(ctx context.Context, d external.Daemon, addr, cid string) (rate, cpu float64, _ error) {
	page := request{path: "/ipfs/" + cid, size: pageSize}
	l := load{addr: addr, conns: 16, request: func(int) request { return page }}
	if _, err := l.run(ctx, proxyRequests, gatewayWarm); err != nil {
		return 0, 0, err
	}

	before := cpuSeconds(d.Pid())
	rate, err := l.run(ctx, proxyRequests, stepMax)
	return rate, cpuSeconds(d.Pid()) - before, err
}
