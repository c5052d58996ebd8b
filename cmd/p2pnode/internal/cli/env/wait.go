package env

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// waitDefault outlasts a reboot, an upgrade or a lunch break with the lid closed.
	waitDefault = time.Hour
	// BriefWait outlasts an outage of the line. It is for commands that show no progress, or that a schedule starts again.
	BriefWait = 2 * time.Minute
)

// addWaitFlags gives --wait to the commands that transfer content.
func addWaitFlags(root *cobra.Command) {
	defaults := map[string]time.Duration{
		"get": waitDefault, "cat": waitDefault, "pin add": waitDefault, "pin update": waitDefault, "car export": waitDefault,
		"doc open": waitDefault, "ls": BriefWait, "diff": BriefWait,
	}
	for path, limit := range defaults {
		if cmd, _, err := root.Find(strings.Fields(path)); err == nil {
			cmd.Flags().Var(new(DurationFlag(limit)), "wait", "how long a started transfer waits for a lost sender or daemon; 0 fails immediately; a longer --timeout raises it")
		}
	}
}

// waiting is the state of a transfer that waits for a lost sender or daemon, for display.
type waiting struct {
	limit time.Duration
	bar   atomic.Bool // a progress bar shows it

	mu    sync.Mutex // guards the following field; held while a change is printed, to keep their order
	state redial.State
}

// applyWait stores the limit of --wait in the command's context, where transfers find it.
func (a *Env) applyWait(cmd *cobra.Command) error {
	limit, err := cmd.Flags().GetDuration("wait")
	if err != nil {
		return nil // it transfers nothing
	}
	if once, err := cmd.Flags().GetBool("once"); err == nil && !once {
		return nil // a running follower has its own patience
	}
	if limit < 0 {
		return Usage("invalid --wait %q: use a duration such as 10m, or 0", limit)
	}
	if timeout, _ := cmd.Flags().GetDuration("timeout"); !cmd.Flags().Changed("wait") {
		limit = max(limit, timeout)
	}
	a.waiting.limit = limit
	a.waiting.state = redial.Moving
	cmd.SetContext(redial.WithPatience(cmd.Context(), redial.Patience{Limit: limit, Notify: a.showState}))
	return nil
}

// showState prints a change of the transfer's state.
func (a *Env) showState(s redial.State) {
	w := &a.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	if s == w.state {
		return
	}
	was := w.state
	w.state = s
	if a.JSON && !a.printsContent() {
		_ = a.Emit("progress", control.Progress{Phase: string(s)}) // printing the result reports a broken output
	}
	switch {
	case w.bar.Load():
	case s == redial.Moving && was == redial.PeerSilent:
		a.Note("transfer started")
	case s == redial.Moving:
		a.Note("transfer resumed")
	case s == redial.PeerSilent:
		a.Note("%s; press Ctrl-C to stop", w.words())
	default:
		a.Note("%s; press Ctrl-C to stop, and repeat the command to resume", w.words())
	}
}

// printsContent reports whether standard output may carry content, which no event must interrupt.
func (a *Env) printsContent() bool {
	out := a.command.Flags().Lookup("output")
	toDevice := out != nil && (out.Value.String() == "-" || strings.HasPrefix(out.Value.String(), "/dev/"))
	return a.command.Name() == "cat" || a.command.Name() == "export" || toDevice
}

// text describes the wait, or returns "" if the transfer is not waiting.
func (w *waiting) text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.words()
}

func (w *waiting) words() string {
	limit := w.limit.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(limit, zero) {
			limit = limit[:len(limit)-2]
		}
	}
	switch w.state {
	case redial.PeerAway:
		return fmt.Sprintf("waiting up to %s for the sender to come back", limit)
	case redial.PeerSilent:
		return "not connected yet: the sender is offline, or the line is slow or down; still trying"
	case redial.DaemonAway:
		return fmt.Sprintf("waiting up to %s for the daemon to come back", limit)
	}
	return ""
}
