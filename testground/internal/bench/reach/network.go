package reach

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// cast says which programs run where.
type cast struct {
	street   string // the program at the public address
	relay    bool   // whether it is a relay
	homes    []Home
	programs []string // of the first homes; the others run no daemon
	fileSize int      // bytes of the network's file
}

// member is a running daemon of either program.
type member struct {
	external.Daemon
	software
}

// network is a lab with a daemon at a public address, and daemons at homes that have bootstrapped from it.
type network struct {
	lab   *netns.Lab
	dir   string
	all   []external.Daemon
	homes []member
	file  string    // of random bytes
	sum   []byte    // its hash
	began time.Time // when the first home's daemon was started
}

// After the first joinBurst daemons, one starts every joinGap: the handshakes of a hundred at once
// would time out on two cores.
const (
	joinBurst = 10
	joinGap   = 1500 * time.Millisecond
)

// settle builds a network: it starts the public daemon, then those of the homes, and writes the file to transfer.
func (b Bench) settle(ctx context.Context, c cast) (s *network, err error) {
	s = new(network)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()

	if s.dir, err = os.MkdirTemp(b.Dir, "scene-"); err != nil {
		return s, err
	}
	if s.lab, err = b.open(c.homes); err != nil {
		return s, err
	}
	hosts := s.lab.Hosts()

	soft, err := b.software(c.street, c.street, s.dir)
	if err != nil {
		return s, err
	}
	street := soft.atStreet(hosts[0], c.relay)
	if err := street.Start(ctx); err != nil {
		return s, err
	}
	s.all = append(s.all, street)
	known := addrs(hosts[0], street)

	s.began = time.Now()
	for i, program := range c.programs {
		if soft, err = b.software(program, c.street, s.dir); err != nil {
			return s, err
		}
		if i >= joinBurst {
			if err := wait(ctx, joinGap); err != nil {
				return s, err
			}
		}
		d := soft.atHome(hosts[1+i], known)
		if err := d.Start(ctx); err != nil {
			return s, err
		}
		s.all, s.homes = append(s.all, d), append(s.homes, member{d, soft})
		if err := soft.join(ctx, d, known); err != nil {
			return s, err
		}
	}

	s.file = filepath.Join(s.dir, "file")
	s.sum, err = write(s.file, c.fileSize)
	return s, err
}

// open makes a lab of a host at a public address, and homes.
func (b Bench) open(homes []Home) (*netns.Lab, error) {
	routers := make([][]nat.Options, 1+len(homes))
	for i, h := range homes {
		var err error
		if routers[1+i], err = h.routers(); err != nil {
			return nil, err
		}
	}
	lab, err := netns.Open(netns.Options{
		Hosts:    len(routers),
		Parallel: b.Parallel,
		Latency:  func(_, _ int) time.Duration { return b.RTT / 2 },
		Routers:  func(i int) []nat.Options { return routers[i] },
	})
	if err != nil {
		return nil, err
	}
	for _, h := range lab.Hosts()[1:] {
		h.SetLine(fabric.Line{Up: b.Up, Down: b.Down})
	}
	return lab, nil
}

// Close kills all daemons, and removes their data.
func (s *network) Close() error {
	for _, d := range s.all {
		d.Kill()
	}
	var err error
	if s.lab != nil {
		err = s.lab.Close() // this also ends all other processes in it
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// look records the routers' counts, the emulation's lateness and the daemons' logs.
func (s *network) look(r *Result) {
	for _, h := range s.lab.Hosts() {
		r.Most = max(r.Most, h.Count().Most)
		r.Sent = append(r.Sent, h.Traffic().BytesOut)
	}
	r.Late = s.lab.Lateness().Mean().Seconds()
	var log strings.Builder
	for i, d := range s.homes[:min(len(s.homes), logsMax)] {
		fmt.Fprintf(&log, "home %d:\n%s\n", i+1, d.Tail())
	}
	r.Log = log.String()
}

const logsMax = 6 // daemons whose logs are kept
