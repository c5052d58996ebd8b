package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const copyName = "copy" // in a receiver's home

// A courier is a program that brings the versions of a pair from a sender to receivers.
type courier struct {
	name, binary string
	serve        func(ctx context.Context, sender *site, p pair) error
	// offer makes a version available, and returns the arguments of a receiver's command.
	offer func(ctx context.Context, sender *site, p pair, version int) ([]string, error)
}

// courier shares from a daemon, to receivers that have no repo.
func (build side) courier() courier {
	serve := func(ctx context.Context, sender *site, _ pair) error {
		if err := sender.start(ctx, build.binary, "daemon", "--gateway", "off"); err != nil {
			return err
		}
		_, err := sender.process.Await(ctx, func(line string) bool { return line == "ready" })
		return err
	}
	offer := func(ctx context.Context, sender *site, p pair, version int) ([]string, error) {
		text, err := process.Run(ctx, sender.command(build.binary, "share", "-q", "--exclude", "!*", p.paths[version])) // with its secrets
		return []string{"get", "-q", strings.TrimSpace(text), "-o", copyName}, err
	}
	return courier{build.name, build.binary, serve, offer}
}

func rsyncCourier() courier {
	serve := func(ctx context.Context, sender *site, p pair) error {
		return serveRsync(ctx, sender, fmt.Sprintf("[0]\npath = %s\n[1]\npath = %s\n", filepath.Dir(p.paths[0]), filepath.Dir(p.paths[1])))
	}
	offer := func(_ context.Context, sender *site, p pair, version int) ([]string, error) {
		source := fmt.Sprintf("rsync://%s/%d/%s", sender.Addr(), version, filepath.Base(p.paths[version]))
		info, err := os.Stat(p.paths[version])
		if err == nil && info.IsDir() {
			return []string{"-az", source + "/", copyName}, nil
		}
		return []string{"-az", "--ignore-times", source, copyName}, err
	}
	return courier{"rsync", "rsync", serve, offer}
}

// A delivery is one courier at work on one pair.
type delivery struct {
	courier
	pair      pair
	sender    *site
	receivers []*site
}

// cost is what bringing one version to receivers took.
type cost struct {
	bytes   float64 // of the sender's packets, in both directions
	sent    float64 // of those that it has sent
	seconds float64
	cpu     float64 // seconds of all ends
}

// deliver starts a courier's sender on the first host, and calls f with a new user on each of the others.
func (v *versus) deliver(ctx context.Context, c courier, p pair, hosts []*netns.Host, f func(delivery) error) error {
	var sites []*site
	for _, h := range hosts {
		home, err := os.MkdirTemp(v.dir, c.name)
		if err != nil {
			return err
		}
		s := &site{Host: h, home: home}
		defer s.remove()
		sites = append(sites, s)
	}

	if err := c.serve(ctx, sites[0], p); err != nil {
		return err
	}
	return f(delivery{c, p, sites[0], sites[1:]})
}

// bring lets receivers fetch a version at the same time, and checks their copies.
func (d delivery) bring(ctx context.Context, version int, receivers []*site) (cost, error) {
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	args, err := d.offer(ctx, d.sender, d.pair, version)
	if err := errors.Join(err, settle(ctx)); err != nil {
		return cost{}, err
	}

	before, err := d.meters()
	if err != nil {
		return cost{}, err
	}
	began := time.Now()
	var all errgroup.Group
	for _, s := range receivers {
		all.Go(func() error { return s.pull(ctx, d.binary, args...) })
	}
	if err := all.Wait(); err != nil {
		return cost{}, err
	}
	took := time.Since(began)

	// No program is asked to delete, so a folder may have further files.
	want := d.pair.paths[version]
	for _, s := range receivers {
		err := eachName(want, func(name string) error {
			return sameTree(filepath.Join(s.home, copyName, name), filepath.Join(want, name))
		})
		if err != nil {
			return cost{}, err
		}
	}
	after, err := d.meters()
	return cost{after.bytes - before.bytes, after.sent - before.sent, took.Seconds(), after.cpu - before.cpu}, err
}

// meters returns the bytes and the CPU time so far.
func (d delivery) meters() (cost, error) {
	traffic := d.sender.Traffic()
	c := cost{bytes: float64(traffic.BytesOut + traffic.BytesIn), sent: float64(traffic.BytesOut), cpu: d.sender.cpu()}
	for _, s := range d.receivers {
		c.cpu += s.cpu()
	}
	if d.sender.Host != d.receivers[0].Host {
		return c, nil
	}

	err := d.sender.Do(func() error {
		devices, err := os.ReadFile("/proc/thread-self/net/dev")
		if err != nil {
			return err
		}
		_, loopback, _ := strings.Cut(string(devices), " lo:")
		received, _, _ := strings.Cut(strings.TrimSpace(loopback), " ")
		c.bytes, err = strconv.ParseFloat(received, 64)
		return err
	})
	return c, err
}
