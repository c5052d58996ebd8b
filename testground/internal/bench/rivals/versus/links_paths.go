package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	pathsCount    = 6
	pathsFileSize = 3 << 20 // bytes
	firstPort     = 4001
	pathsLoss     = 0.01
	// pathsRatioMax is how many times as long one sender may take as one for each receiver.
	pathsRatioMax = 1.25
)

// lossyPaths times several receivers behind one lossy link, each with a file of its own.
func (v *versus) lossyPaths(ctx context.Context) error {
	r := score.Row{What: "six downloads from one daemon, 1 % of loss", Unit: "s", Goal: score.AtMost(pathsRatioMax).Times()}
	for seed := range v.n {
		for _, senders := range []int{1, pathsCount} {
			err := onLink(ctx, link{name: r.What, rtt: linkRTT, loss: pathsLoss}, setup{}, seed, func(from, to *netns.Host) error {
				took, err := v.fetchTogether(ctx, from, to, senders)
				v.logf("  six downloads from %d daemons: %.2f s", senders, took.Seconds())
				column(&r, senders == 1).Add(took.Seconds())
				return err
			})
			if _, none := errors.AsType[*netns.UnavailableError](err); none {
				v.table.note("The row of six downloads is missing: %v.", err)
				return nil
			}
			if err != nil {
				return err
			}
		}
	}
	v.table.add(r)
	v.table.note("Six downloads: %s each, connected by QUIC. The other column is p2pnode with one daemon for each receiver.", sizeName(pathsFileSize))
	return nil
}

// fetchTogether returns how long the slowest receiver takes.
func (v *versus) fetchTogether(ctx context.Context, from, to *netns.Host, senderCount int) (took time.Duration, err error) {
	var daemons []external.Daemon // the receivers, then the senders
	for i := range pathsCount + senderCount {
		host := to
		if i >= pathsCount {
			host = from
		}
		d, done, startErr := v.start(ctx, v.withQUIC(host, firstPort+i), place{})
		if startErr != nil {
			return 0, startErr
		}
		defer func() { err = errors.Join(err, done()) }()
		daemons = append(daemons, d)
	}

	cids := make([]string, pathsCount)
	for i := range cids {
		number := pathsCount + i%senderCount
		sender, path := daemons[number], filepath.Join(v.dir, "clip")
		if err := writeFile(path, pathsFileSize, byte(i)); err != nil {
			return 0, err
		}
		added, err := command(ctx, sender, v.ours.add, path)
		if err != nil {
			return 0, err
		}
		cids[i] = external.LastLine(added)

		id := filepath.Base(sender.Addr())
		if err := daemons[i].Connect(ctx, fmt.Sprintf("/ip4/%s/udp/%d/quic-v1/p2p/%s", from.Addr(), firstPort+number, id)); err != nil {
			return 0, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	began, errs := time.Now(), make([]error, pathsCount)
	var all sync.WaitGroup
	for i, c := range cids {
		all.Go(func() { errs[i] = daemons[i].CommandTo(ctx, io.Discard, "cat", c) })
	}
	all.Wait()
	return time.Since(began), errors.Join(errs...)
}

// withQUIC is p2pnode on a host, where it listens by TCP and QUIC.
func (v *versus) withQUIC(h *netns.Host, port int) side {
	s := v.ours
	s.new = func(repo string, _ place) external.Daemon {
		return &process.P2PNode{
			Binary: s.binary, Repo: repo, On: h.Do, Listen: fmt.Sprintf("/ip4/%s/tcp/%d", h.Addr(), port),
			Args: []string{"--listen", fmt.Sprintf("/ip4/%s/udp/%d/quic-v1", h.Addr(), port)},
		}
	}
	return s
}
