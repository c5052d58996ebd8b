package redial

import (
	"context"
	"time"
)

// State says whether a transfer is running or waiting. Its values are also phases of a transfer's progress.
type State string

// The states.
const (
	Moving     State = "fetching"
	PeerAway   State = "waiting"
	DaemonAway State = "waiting-for-daemon"
	PeerSilent State = "waiting-for-answer" // the transfer has not begun, and cannot tell a slow line from a sender that is gone
)

// Patience says how long a transfer that has begun waits for a lost source. With the zero value it fails at once.
type Patience struct {
	// Limit is how long the transfer waits without progress.
	Limit time.Duration
	// Resumed means that the transfer had begun before this node was restarted.
	Resumed bool
	// Notify, unless nil, is told the state, possibly the same one repeatedly and from several goroutines.
	Notify func(State)
}

type patienceKey struct{}

// WithPatience returns a context whose transfers have that patience.
func WithPatience(ctx context.Context, p Patience) context.Context {
	return context.WithValue(ctx, patienceKey{}, p)
}

// PatienceOf returns the patience of a context.
func PatienceOf(ctx context.Context) Patience {
	p, _ := ctx.Value(patienceKey{}).(Patience)
	return p
}

// Tell calls Notify, if there is one.
func (p Patience) Tell(s State) {
	if p.Notify != nil {
		p.Notify(s)
	}
}
