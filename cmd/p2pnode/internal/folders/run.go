package folders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/sockfile"
)

const (
	// The pause before a failed folder starts again doubles between these. It may be waiting for its disk.
	restartPauseMin = time.Second
	restartPauseMax = 10 * time.Second
	// endedPause replaces that pause after a ticket has ended, since only a restore brings it back.
	endedPause = 10 * time.Minute
	// reviewPeriod is how often the runner reads the list on its own, and saves new versions.
	reviewPeriod = 15 * time.Second
	// contactSlack is how far a saved contact may lag behind, so that idle folders let the disk rest.
	contactSlack = time.Hour
	// handoverTime is how long a runner waits for one that is just ending.
	handoverTime = 2 * time.Second
)

// RunOptions configure Run. All are required.
type RunOptions struct {
	// Begin is called once this process is the list's runner.
	Begin func(all []Folder) error
	// Folder runs one folder until ctx ends or it fails.
	Folder     func(ctx context.Context, f Folder, board *live.Board) error
	Warn, Note func(format string, args ...any)
}

// A job is the runner's state of one folder.
type job struct {
	board   live.Board
	running *attempt // nil while the folder is not running
}

// An attempt runs a folder with one set of flags, and restarts it after failures until it is stopped.
type attempt struct {
	digest   string
	stop     func()
	stopping bool
	done     chan struct{}
}

// runner belongs to the goroutine of Run, which touches no folder's disk.
type runner struct {
	RunOptions
	list    List
	jobs    map[string]*job // by Folder.ID
	saved   map[string]live.Status
	problem string        // of the last reading of the list
	ended   chan struct{} // signalled when an attempt has ended
	tasks   sync.WaitGroup
}

// Run runs the folders of a list that are not paused, until ctx ends. It starts a failed one again.
func Run(ctx context.Context, l List, o RunOptions) error {
	brief, cancel := context.WithTimeout(ctx, handoverTime)
	defer cancel()
	lock, err := l.lock(brief, runLockName)
	if errors.Is(err, context.DeadlineExceeded) {
		return &control.Error{
			Code:    control.CodeLocked,
			Message: fmt.Sprintf("run the folders of %s: another folders run is running", l.Repo),
			Hint:    "it runs newly remembered folders too; to list them: p2pnode folders ls",
		}
	} else if err != nil {
		return err
	}
	defer lock.Close()

	all, err := l.Read()
	if err != nil {
		return err
	}
	socket, err := sockfile.Listen(l.State(""))
	if err != nil {
		return fmt.Errorf("listen for the folders commands: %w", err)
	}
	if err := o.Begin(all); err != nil {
		return errors.Join(err, socket.Close())
	}

	r := &runner{RunOptions: o, list: l, jobs: make(map[string]*job), saved: l.saved(), ended: make(chan struct{}, 1)}
	askers := make(chan net.Conn)
	r.tasks.Go(func() { accept(ctx, socket, askers) })
	r.loop(ctx, askers)

	// ctx has ended. Save the statuses once the folders have stopped.
	err = socket.Close()
	r.tasks.Wait()
	r.save(0)
	return err
}

func accept(ctx context.Context, socket net.Listener, askers chan<- net.Conn) {
	for ctx.Err() == nil {
		conn, err := socket.Accept()
		if err != nil {
			backoff.Sleep(ctx, restartPauseMin) // the process may be out of descriptors
			continue
		}
		select {
		case askers <- conn:
		case <-ctx.Done():
			conn.Close()
		}
	}
}

func (r *runner) loop(ctx context.Context, askers <-chan net.Conn) {
	r.reconcile(ctx)
	review := time.Tick(reviewPeriod)
	for {
		select {
		case conn := <-askers:
			r.reconcile(ctx)
			_ = conn.SetDeadline(time.Now().Add(answerTime)) // the asker reports each of these failures
			_ = json.NewEncoder(conn).Encode(r.answer())
			conn.Close()
			continue
		case <-r.ended:
		case <-review:
		case <-ctx.Done():
			return
		}
		r.reconcile(ctx)
		r.save(contactSlack)
	}
}

// reconcile stops and starts folders as the list says. While that is unreadable, all stay as they are.
func (r *runner) reconcile(ctx context.Context) {
	all, err := r.list.Read()
	if err != nil {
		if err.Error() != r.problem {
			r.Warn("%v", err)
		}
		r.problem = err.Error()
		return
	}
	r.problem = ""

	// Stop the folders that were removed, paused or changed. A changed one starts again in a later call, once its
	// attempt has ended.
	for id, j := range r.jobs {
		i := slices.IndexFunc(all, func(f Folder) bool { return f.ID == id })
		switch a := j.running; {
		case a == nil || notify.Closed(a.done):
			j.running = nil
			if i < 0 {
				delete(r.jobs, id)
			}
		case i < 0 || all[i].Paused || all[i].digest() != a.digest:
			a.stopping = true
			a.stop()
		}
	}

	for _, f := range all {
		if j := r.jobOf(f); j.running == nil && !f.Paused && ctx.Err() == nil {
			r.start(ctx, j, f)
		}
	}
}

func (r *runner) jobOf(f Folder) *job {
	if r.jobs[f.ID] == nil {
		r.jobs[f.ID] = new(job)
		r.jobs[f.ID].board.Update(func(s *live.Status) { *s = r.saved[f.ID] })
		if f.Paused {
			r.Note("%s is paused; to run it: p2pnode folders resume DIR", f.Path)
		}
	}
	return r.jobs[f.ID]
}

// start runs a folder in the background until reconcile stops it or ctx ends. Whenever the folder's run returns, it is
// restarted after a pause, and a failure is posted on the job's board.
func (r *runner) start(ctx context.Context, j *job, f Folder) {
	ctx, stop := context.WithCancel(ctx)
	a := &attempt{digest: f.digest(), stop: stop, done: make(chan struct{})}
	j.running = a
	j.board.Update(func(s *live.Status) { *s = atRest(*s, live.Updating) })
	r.tasks.Go(func() {
		defer notify.Send(r.ended)
		defer close(a.done)
		for pause := range backoff.Delays(restartPauseMin, restartPauseMax) {
			err := r.Folder(ctx, f, &j.board)
			if err != nil && ctx.Err() == nil && j.board.Fail(err) {
				r.Warn("%s: %s", f.Path, j.board.Read().Problem)
			}
			if j.board.Read().State == live.Ended {
				pause = endedPause
			}
			if !backoff.Sleep(ctx, pause) {
				return
			}
		}
	})
}

func (r *runner) answer() answer {
	a := answer{Repo: r.list.Repo, Statuses: make(map[string]live.Status)}
	for id, j := range r.jobs {
		a.Statuses[id] = j.board.Read()
		if j.running != nil && j.running.stopping {
			a.Stopping = append(a.Stopping, id)
		}
	}
	return a
}

// save stores the statuses if a version has changed, or a time of contact has advanced by more than slack.
func (r *runner) save(slack time.Duration) {
	now := make(map[string]live.Status)
	for id, j := range r.jobs {
		now[id] = atRest(j.board.Read(), live.Stopped)
	}
	if maps.EqualFunc(now, r.saved, func(a, b live.Status) bool { return a.Version == b.Version && a.Contact.Sub(b.Contact) <= slack }) {
		return
	}
	text, _ := json.Marshal(now)                                                            // these types cannot fail
	if outfile.Write(r.list.State(statusName), text, outfile.Options{Mode: 0o600}) == nil { // else the next review tries again
		r.saved = now
	}
}
