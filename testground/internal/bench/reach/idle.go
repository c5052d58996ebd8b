package reach

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Idle is a home in a larger network, which adds a file and then stays idle.
type Idle struct {
	Program string
	Home    Home
	Others  int           // beside the home and the relay, at public addresses
	Settle  time.Duration // until it counts as idle
	Watch   time.Duration // whole minutes
}

const (
	quietSize   = 1_000_000 // bytes
	quietJoined = 20        // connections that providing a file takes
)

// Run returns how many connections the home's router has seen.
func (q Idle) Run(ctx context.Context, b Bench) (r Result, err error) {
	homes := slices.Repeat([]Home{Open}, q.Others)
	s, err := b.settle(ctx, cast{q.Program, true, append(homes, q.Home), slices.Repeat([]string{q.Program}, q.Others+1), quietSize})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if _, err := s.homes[q.Others].add(ctx, s.homes[q.Others], s.file); err != nil {
		return r, err
	}
	if err := wait(ctx, q.Settle); err != nil {
		return r, err
	}
	home := s.lab.Hosts()[len(s.lab.Hosts())-1]
	if seen := home.Count().Most; seen < min(q.Others, quietJoined) {
		return r, fmt.Errorf("the home has not joined: its router has seen %d connections; is the machine overloaded?", seen)
	}
	for range q.Watch / time.Minute {
		last := home.Count()
		if err := wait(ctx, time.Minute); err != nil {
			return r, err
		}
		r.Minutes = append(r.Minutes, home.Count().All-last.All)
	}
	s.look(&r)
	return r, nil
}
