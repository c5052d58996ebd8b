package env

import (
	"context"
	"errors"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// vacancyTime is how long a repo stays free after its owner has left. A daemon that starts gets it meanwhile, and
	// p2pnode stop sees it free.
	vacancyTime = 2 * time.Second
	// lockedTime is how long a repo may be locked, without an answer, before that counts as a failure.
	lockedTime = 10 * time.Second
	dialPause  = 200 * time.Millisecond
)

// A StandIn connects the publishers of live folders to the daemon. While there is none, it serves the repo from this
// process. It is safe for concurrent use.
type StandIn struct {
	env  *Env
	repo string

	turn   chan struct{}   // a lock that a context can give up; it guards the following fields
	client *control.Client // of the last owner; nil before the first
	own    *ownDaemon      // nil unless that owner is this process
}

type ownDaemon struct {
	stop     func()
	stopping <-chan struct{}
	closed   chan error
}

// StandIn returns a StandIn for an existing repo, which the caller closes.
func (a *Env) StandIn(repo string) *StandIn {
	return &StandIn{env: a, repo: repo, turn: make(chan struct{}, 1)}
}

// Close releases the repo, and warns of a failure. No other call may be running.
func (s *StandIn) Close() {
	if s.own != nil {
		s.own.stop()
		if err := <-s.own.closed; err != nil {
			s.env.Warn("%v", err)
		}
		s.own = nil
	}
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

// Connect returns a client of the repo's owner, which the caller does not close. text is the ticket to be served, or "".
func (s *StandIn) Connect(ctx context.Context, text string) (*control.Client, error) {
	return s.connect(ctx, text, 0)
}

// Reconnect is Connect for a caller that has just lost the repo's owner.
func (s *StandIn) Reconnect(ctx context.Context, text string) (*control.Client, error) {
	return s.connect(ctx, text, vacancyTime)
}

// connect dials the repo's owner, or serves the repo itself once that has been unlocked for the time vacancy.
func (s *StandIn) connect(ctx context.Context, text string, vacancy time.Duration) (*control.Client, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	if s.own != nil && !notify.Closed(s.own.stopping) {
		return s.client, nil
	}

	// An earlier owner may have left for a daemon that is starting, which must get the repo first.
	if s.client != nil {
		vacancy = vacancyTime
	}
	s.Close()

	began := time.Now()
	taken := began
	for ctx.Err() == nil {
		var err error
		s.client, err = control.Dial(ctx, s.repo)
		if !errors.Is(err, control.ErrNoDaemon) {
			return s.client, err
		}

		// No daemon answers. A locked repo restarts the wait, and losing the race for the lock is an error only after
		// lockedTime.
		if locked, _ := node.Locked(s.repo); locked { // serve reports a failure
			taken = time.Now()
		}
		isLate := time.Since(began) > lockedTime
		if time.Since(taken) >= vacancy || isLate {
			err := s.serve(ctx, text)
			if isLate || !errors.As(err, new(*node.LockedError)) {
				return s.client, err
			}
		}
		backoff.Sleep(ctx, dialPause)
	}
	return nil, context.Cause(ctx)
}

// serve opens the repo until Close, or until a daemon asks for it. It joins no other network than the ticket's, which
// a daemon may have had from its flags.
func (s *StandIn) serve(ctx context.Context, text string) error {
	c, err := config.Load(s.repo)
	if err != nil {
		return err
	}
	if t, err := ticket.Parse(text); err == nil && (t.Network != c.Network || t.Private != (c.PSKFile != "")) {
		return Invalid("start the daemon, or store its network and psk_file with p2pnode config set",
			"serve %s without a daemon: its settings are not those of the ticket's network, %s", s.repo, Display(t.Network))
	}

	life, stop := context.WithCancel(context.Background())
	d, err := daemon.OpenStandIn(ctx, stop, s.repo, c, s.env.Logger(c))
	if err != nil {
		stop()
		return err
	}
	own := &ownDaemon{stop: stop, stopping: life.Done(), closed: make(chan error, 1)}
	go func() {
		err := d.Run(life, func() {})
		own.closed <- errors.Join(err, d.Close())
	}()
	s.own = own
	s.client = d.Client()
	return nil
}
