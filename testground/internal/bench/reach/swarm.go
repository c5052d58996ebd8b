package reach

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Swarm is one file that is shared by a ticket in one home, and that several others get at once. Only
// p2pnode has tickets.
type Swarm struct {
	Adder    Home
	Fetchers []Home
	Size     int // bytes
	Up       int // bits per second of each home's line
	// Fresh leaves the fetchers without a daemon, a repo or a configuration: they have only the ticket.
	Fresh bool
	// Leaves starts only half of the fetchers. The adder loses power as soon as it reports that all
	// parts are out, and the other half starts then.
	Leaves bool
}

// crowdMax is how long a crowd may take.
const crowdMax = 3 * time.Minute

// Run returns when the last fetcher has the file.
func (c Swarm) Run(ctx context.Context, b Bench) (r Result, err error) {
	b.Up = c.Up
	homes := append([]Home{c.Adder}, c.Fetchers...)
	daemons := len(homes)
	if c.Fresh {
		daemons = 1
	}

	s, err := b.settle(ctx, cast{Ours, true, homes, slices.Repeat([]string{Ours}, daemons), c.Size})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()

	adder, hosts := s.homes[0], s.lab.Hosts()
	if err := place(ctx, adder); err != nil {
		return r, err
	}
	ticket, err := adder.Command(ctx, "share", s.file)
	if err != nil {
		return r, err
	}
	if err := wait(ctx, settleFor); err != nil {
		return r, err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, crowdMax, fmt.Errorf("not all homes are complete after %s", crowdMax))
	defer cancel()
	began := time.Now()
	ends := make(chan error, len(c.Fetchers))
	var failure error
	// hosts[0] is the public peer, and hosts[1] the adder.
	for i, h := range hosts[2:] {
		if c.Leaves && i == (len(c.Fetchers)+1)/2 {
			failure = allOut(ctx, adder)
			hosts[1].SetSilent(true)
			r.Left = time.Since(began).Seconds()
		}
		go func() { ends <- s.get(ctx, b.Binaries[Ours], h, external.LastLine(ticket)) }()
	}

	for range c.Fetchers {
		failure = errors.Join(failure, <-ends)
	}
	r.Took = time.Since(began).Seconds()
	if failure != nil {
		r.Failure = reason(failure)
	}
	s.look(&r)
	return r, nil
}

// get fetches a ticket's file on a host, through its daemon if it has one, and checks what arrives.
func (s *network) get(ctx context.Context, binary string, h *netns.Host, ticket string) error {
	out := filepath.Join(s.dir, "got-"+h.Addr().String())
	_, err := process.Run(ctx, process.Command{
		Path: binary, Args: []string{"--repo", repo(s.dir, h), "get", ticket, "-o", out},
		Env: []string{"XDG_CACHE_HOME=" + out + "-cache", "P2PNODE_MDNS=false"}, On: h.Do, Tied: true,
	})
	if err != nil {
		return err
	}
	return check(out, s.sum)
}

// allOut returns when a daemon reports that the receivers of its share can do without it.
func allOut(ctx context.Context, d external.Daemon) error {
	for {
		out, err := d.Command(ctx, "shares", "ls", "--json")
		if err != nil || strings.Contains(out, `"out":true`) {
			return err
		}
		if err := wait(ctx, lookTime); err != nil {
			return err
		}
	}
}
