package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// carrier is a program that takes a file over a link.
type carrier struct {
	name  string
	runs  int
	carry func(ctx context.Context, from, to *netns.Host, path string) (time.Duration, error)
}

func (v *versus) linkRivals() []carrier {
	rivals := []carrier{{"bbr", v.n, v.carryByBBR}, {"croc", v.n, v.carryByCroc}, {"kubo", 1, v.carryByKubo}}
	if _, err := exec.LookPath("syncthing"); err == nil {
		rivals = append(rivals, carrier{"syncthing", 1, v.carryBySyncthing})
	}
	return rivals
}

func (v *versus) carryByTicket(ctx context.Context, from, to *netns.Host, path string) (time.Duration, error) {
	s := sharer(v.ours.binary, false)
	s.prepare = nil // a new user has no repo
	result, err := v.sendBetween(ctx, from.Do, to.Do, s, path)
	return result.receiving, err
}

func (v *versus) carryByCroc(ctx context.Context, from, to *netns.Host, path string) (time.Duration, error) {
	relay, err := v.startCrocRelay(ctx, from.Do)
	if err != nil {
		return 0, err
	}
	defer relay.Kill()
	result, err := v.sendBetween(ctx, from.Do, to.Do, crocSender(v.croc, from.Addr().String()), path)
	return result.receiving, err
}

func (v *versus) carryByKubo(ctx context.Context, from, to *netns.Host, path string) (_ time.Duration, err error) {
	at := func(h *netns.Host) place {
		return place{on: h.Do, listen: fmt.Sprintf("/ip4/%s/udp/4001/quic-v1", h.Addr())}
	}
	source, stop, err := v.start(ctx, v.kubo, at(from))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	cid, err := command(ctx, source, v.kubo.add, path)
	if err != nil {
		return 0, err
	}
	f, err := v.fetch(ctx, v.kubo, at(to), source, external.LastLine(cid), pin, "", wanPatience)
	return f.took, err
}

func (v *versus) carryBySyncthing(ctx context.Context, from, to *netns.Host, path string) (_ time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, wanPatience)
	defer cancel()
	sites := []*site{{Host: from}, {Host: to}}
	for _, s := range sites {
		if s.home, err = os.MkdirTemp(v.dir, "syncthing"); err != nil {
			return 0, err
		}
		defer s.remove()
		if err := os.Mkdir(s.path(""), 0o700); err != nil {
			return 0, err
		}
	}
	if err := os.Link(path, sites[0].path("film")); err != nil {
		return 0, err
	}
	if err := startSyncthing(ctx, sites); err != nil {
		return 0, err
	}
	if _, err := sites[1].process.Await(ctx, func(line string) bool { return strings.Contains(line, "Established secure connection") }); err != nil {
		return 0, err
	}
	began := time.Now()
	for backoff.Sleep(ctx, watchPeriod) {
		if _, err := os.Stat(sites[1].path("film")); err == nil {
			return time.Since(began), sameTree(sites[1].path("film"), path)
		}
	}
	return 0, ctx.Err()
}

// startCrocRelay builds croc if necessary, and starts its relay.
func (v *versus) startCrocRelay(ctx context.Context, on starter) (_ *process.Process, err error) {
	if v.croc == "" {
		if v.croc, err = buildCroc(ctx, v.dir); err != nil {
			return nil, err
		}
	}
	host := person{home: v.dir}
	relay, err := process.Start(ctx, host.command(sender{binary: v.croc}, on, []string{"relay"}))
	if err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, process.ReadyMax)
	defer cancel()
	if _, err := relay.Await(starting, func(line string) bool { return strings.Contains(line, ":9009") }); err != nil {
		relay.Kill()
		return nil, err
	}
	return relay, nil
}

func (v *versus) carryByBBR(ctx context.Context, from, to *netns.Host, _ string) (time.Duration, error) {
	began := time.Now()
	err := (&plainTCP{bbr: true}).download(ctx, from, to, v.linkMiB<<20)
	return time.Since(began), err
}

// endless is the size of a download that ends with its context.
const endless = math.MaxInt64

// plainTCP is a download over one TCP connection, without any protocol.
type plainTCP struct {
	bbr      bool
	received atomic.Int64 // bytes
}

func (p *plainTCP) Write(data []byte) (int, error) {
	p.received.Add(int64(len(data)))
	return len(data), nil
}

func (p *plainTCP) download(ctx context.Context, from, to *netns.Host, size int64) error {
	var listener net.Listener
	err := from.Do(func() (err error) {
		listener, err = net.Listen("tcp4", netip.AddrPortFrom(from.Addr(), 0).String())
		return err
	})
	if err != nil {
		return err
	}
	ends, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() { listener.Close() })
	ends.Go(func() error {
		c, err := listener.Accept()
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { c.Close() })
		if p.bbr && !connstats.NewSocket(c).UseBBR() {
			return errors.New("this kernel has no BBR: run modprobe tcp_bbr")
		}
		_, err = io.CopyN(c, rand.NewChaCha8([32]byte{}), size)
		return err
	})
	ends.Go(func() error {
		c, err := to.DialContext(ctx, "tcp4", listener.Addr().String())
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { c.Close() })
		_, err = io.CopyN(p, c, size)
		return err
	})
	return ends.Wait()
}
