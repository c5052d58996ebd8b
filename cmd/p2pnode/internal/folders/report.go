package folders

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/sockfile"
)

const (
	// answerTime bounds one exchange on the runner's socket.
	answerTime = 5 * time.Second
	// stopTime bounds the wait for a folder to stop, whose disk may hang.
	stopTime = time.Minute
)

var errNoRunner = errors.New("no folders run is running")

// answer is the JSON on the runner's socket.
type answer struct {
	Repo     string                 `json:"repo"`
	Statuses map[string]live.Status `json:"statuses"` // by Folder.ID
	Stopping []string               `json:"stopping"` // the IDs of folders that must stop, and are still running
}

// A Report describes a folder to its user. It holds no secret.
type Report struct {
	Path string `json:"path"`
	Role string `json:"role"`
	live.Status
	Exec      string             `json:"exec,omitempty"`
	Followers []control.Follower `json:"followers,omitempty"` // the known ones of a published folder
	// The counts of control.Copies, while a process serves the repo.
	Copies       int `json:"copies,omitempty"`
	CopiesWanted int `json:"copies_wanted,omitempty"`
}

// ask makes the runner apply the list, and returns its answer. The error may be errNoRunner.
func (l List) ask(ctx context.Context) (a answer, _ error) {
	path, elsewhere := sockfile.Path(l.State(""))
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return a, cmp.Or(context.Cause(ctx), errNoRunner)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(answerTime)) // the read reports a closed connection
	if err := json.NewDecoder(conn).Decode(&a); err != nil {
		return a, fmt.Errorf("ask folders run: %w; if it hangs, restart it", err)
	}

	// If this repo is a copy, a socket outside it may belong to the original's runner.
	ours, _ := os.Stat(l.Repo)
	if theirs, _ := os.Stat(a.Repo); elsewhere && !os.SameFile(ours, theirs) {
		return a, errNoRunner
	}
	return a, nil
}

// IsRunning reports whether a runner answers.
func (l List) IsRunning(ctx context.Context) bool {
	_, err := l.ask(ctx)
	return err == nil
}

// awaitRunner returns when the runner has stopped any outdated run of a folder, or there is no runner.
func (l List) awaitRunner(ctx context.Context, f Folder) error {
	late := fmt.Errorf("wait for folders run: the change to %s is stored, but has not taken effect; check its disk, or restart folders run", f.Path)
	ctx, cancel := context.WithTimeoutCause(ctx, stopTime, late)
	defer cancel()
	for {
		a, err := l.ask(ctx)
		if errors.Is(err, errNoRunner) || (err == nil && !slices.Contains(a.Stopping, f.ID)) {
			return nil
		}
		if !backoff.Sleep(ctx, pollPause) {
			return context.Cause(ctx)
		}
	}
}

// saved returns the version and contact that each folder had under the last runner.
func (l List) saved() (statuses map[string]live.Status) {
	text, _ := os.ReadFile(l.State(statusName))
	_ = json.Unmarshal(text, &statuses) // without the file they are unknown
	return statuses
}

// atRest returns the part of a status that stays true when its folder stops.
func atRest(s live.Status, state live.State) live.Status {
	return live.Status{State: state, Version: s.Version, Sequence: s.Sequence, Contact: s.Contact}
}

// Reports describes every folder. It opens neither the repo nor the folders, and changes nothing.
func (l List) Reports(ctx context.Context) (reports []Report, _ error) {
	all, err := l.Read()
	if len(all) == 0 {
		return nil, err
	}

	a, silence := l.ask(ctx)
	if silence != nil {
		a.Statuses = l.saved()
	}

	for _, f := range all {
		r := Report{Path: f.Path, Role: f.Role(), Status: a.Statuses[f.ID]}
		switch {
		case f.Paused:
			r.Status = atRest(r.Status, live.Paused)
		case errors.Is(silence, errNoRunner):
			r.State = live.Stopped
		case silence != nil:
			r.State = live.Failing
			r.Problem = silence.Error()
		}
		if f.Follow != nil {
			r.Exec = f.Follow.Exec
		}
		reports = append(reports, r)
	}

	l.addFollowers(ctx, reports)
	return reports, nil
}

// addFollowers asks the process that serves the repo. Without one, no follower is listed.
func (l List) addFollowers(ctx context.Context, reports []Report) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	c, err := control.Dial(ctx, l.Repo)
	if err != nil {
		return
	}
	defer c.Close()
	for i, r := range reports {
		if r.Role != RolePublish {
			continue
		}
		if copies, err := c.Copies(ctx, r.Path); err == nil {
			reports[i].Followers, reports[i].Copies, reports[i].CopiesWanted = copies.Followers, copies.Have, copies.Wanted
		}
	}
}

// Versions implements live.Collector.Versions.
func (l List) Versions(ctx context.Context) (versions []cid.Cid, _ error) {
	a, err := l.ask(ctx)
	for _, s := range a.Statuses {
		if root, err := cid.Decode(s.Version); err == nil {
			versions = append(versions, root)
		}
	}
	return versions, err
}
