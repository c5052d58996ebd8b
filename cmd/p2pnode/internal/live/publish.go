package live

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

const (
	// settlePause is the first pause between two scans that must agree.
	settlePause = 250 * time.Millisecond
	// settleTimeMax is how long restless files may hold back the others.
	settleTimeMax = 30 * time.Second
	// roundsMax bounds the scans after which a failed read is tried again at once. It outlasts settleTimeMax.
	roundsMax = 24
	// surveyPeriod is the number of polls between two checks of in-place files, each of which costs several scans.
	surveyPeriod = 64
	// hintGainMax is the factor by which hints may shorten a pause. It bounds the cost of a folder that keeps changing.
	hintGainMax = 10
	// warningsMax bounds the warnings that are remembered so as not to be repeated.
	warningsMax = 1000
)

// ErrEnded means that the ticket of a running publisher was withdrawn or has expired.
var ErrEnded = errors.New("the ticket was withdrawn or has expired")

// PublishOptions configure a Publisher. All are required.
type PublishOptions struct {
	Client *control.Client
	Repo   string             // the folder for the index
	Add    control.AddOptions // with Share.Live
	Watch  scan.Watch         // its AllowDeletes holds for the first version alone
	// ResetExcludes makes Watch.Ignore replace the share's exclusions, to which it is otherwise added.
	ResetExcludes bool
	Warn, Note    func(format string, args ...any)
}

// Published describes a version.
type Published struct {
	control.Item     // the first has the ticket
	Files        int `json:"files"`
	Hashed       int `json:"hashed"`
	Deleted      int `json:"deleted"`
	Stale        int `json:"stale,omitempty"` // unreadable or restless paths, which are as in the version before

	Left scan.LeftOut `json:"-"` // of the hashed files
}

// A Publisher adds the versions of one folder. It is not safe for concurrent use.
type Publisher struct {
	o          PublishOptions
	indexFile  string
	lock       *flock.Flock
	last       *scan.Node // nil before the first version
	exclusions exclusions
	pace       pace
	patience   time.Duration // settleTimeMax outside tests
	stale      int           // see Published; since the last scan began
	warned     map[string]bool
}

// OpenPublisher fails if another process publishes the folder.
func OpenPublisher(o PublishOptions) (*Publisher, error) {
	sum := sha256.Sum256([]byte(o.Add.Share.Live))
	o.Add.Share = new(*o.Add.Share)
	p := &Publisher{o: o, indexFile: filepath.Join(o.Repo, fmt.Sprintf("%s%x", indexPrefix, sum[:16])), patience: settleTimeMax, warned: make(map[string]bool)}
	p.o.Watch.OnLeftOut = func(name, why string) { p.warn("left out %s: %s", name, why) }
	p.o.Watch.OnUnreadable = func(name string, err error) {
		p.stale++
		p.warn("not updating %s: %v", name, err)
	}
	p.lock = flock.New(p.indexFile + ".lock")
	if locked, err := p.lock.TryLock(); !locked && err == nil { // another user's repo has no room for a lock
		return nil, fmt.Errorf("share %s: another share --live is publishing it; stop that one first", o.Add.Share.Live)
	}
	p.o.Watch.Hints = scan.OpenHints()
	return p, nil
}

// Close ends the publishing. The share stays.
func (p *Publisher) Close() error {
	p.o.Watch.Hints.Close()
	return p.lock.Close()
}

func (p *Publisher) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !p.warned[text] && len(p.warned) < warningsMax {
		p.warned[text] = true
		p.o.Warn("%s", text)
	}
}

// Run publishes each change after a first Publish, until ctx or the ticket ends. It outlasts other failures.
func (p *Publisher) Run(ctx context.Context, published func(Published) error) error {
	failures, reported, hints := 0, "", p.o.Watch.Hints
	for polls := 1; ; polls++ {
		hinted := rest(ctx, max(p.pace.pause(), backoff.Delay(pollPauseMin, retryPauseMax, failures)), hints)
		if ctx.Err() != nil {
			return nil
		}
		if p.o.Add.InPlace && polls%surveyPeriod == 0 {
			p.doubtUnserved(ctx)
		}
		before := p.last.Cid
		v, err := p.Publish(ctx)
		hints = p.o.Watch.Hints
		if err != nil || hinted && v.Cid == "" {
			hints = nil // so a busy file that is excluded at most doubles the scans
		}
		switch {
		case errors.Is(err, ErrEnded):
			return err
		case err == nil:
			failures, reported = 0, ""
		case ctx.Err() == nil && err.Error() != reported:
			p.o.Warn("followers keep the last version: %s", describe(err))
			reported = err.Error()
			fallthrough
		default:
			failures++
		}
		if v.Cid != "" && v.Cid != before {
			if err := published(v); err != nil {
				return err
			}
		}
	}
}

// rest waits for a pause, and reports whether a hint has ended it early.
func rest(ctx context.Context, pause time.Duration, hints *scan.Hints) bool {
	step := max(pollPauseMin, pause/hintGainMax)
	for ; pause > step && backoff.Sleep(ctx, step); pause -= step {
		if hints.Take() {
			return true
		}
	}
	backoff.Sleep(ctx, pause)
	return false
}

// describe returns an error with its remedy.
func describe(err error) string {
	if hint := control.Explain(err).Hint; hint != "" {
		return err.Error() + "; " + hint
	}
	return err.Error()
}

// Publish adds the folder once two scans agree. After the first time, it returns no version if nothing has changed.
func (p *Publisher) Publish(ctx context.Context) (Published, error) {
	earlier, err := p.begin(ctx)
	if err != nil || earlier == p.last && p.o.Add.Share.Update {
		return Published{}, err
	}
	for round, began := 0, time.Now(); backoff.Sleep(ctx, backoff.Delay(settlePause, p.pace.pause(), round)); round++ {
		now, err := p.scan(ctx)
		if err != nil {
			return Published{}, err
		}
		var restless []string
		next := now.Settled(earlier, p.last, func(name string) { restless = append(restless, name) })
		earlier = now
		if len(restless) > 0 && time.Since(began) < p.patience {
			continue
		}
		for _, name := range restless {
			p.noteRestless(name)
		}
		// A file that changes while it is read differs in the next scan, and so is left out of the next attempt.
		if v, err := p.add(ctx, *next); !isChanged(err) || round >= roundsMax {
			return v, err
		}
	}
	return Published{}, context.Cause(ctx)
}

// begin returns the first scan of an attempt.
func (p *Publisher) begin(ctx context.Context) (*scan.Node, error) {
	s, err := p.catchUp(ctx)
	if err == nil && p.exclusions.Standing == nil {
		err = p.recallExclusions(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	now, err := p.scan(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.checkUnrecorded(now, s); err != nil {
		return nil, err
	}
	return now, p.recordExclusions(ctx)
}

// isChanged reports infile.ErrChanged, of which only the text comes from a daemon.
func isChanged(err error) bool {
	return err != nil && strings.Contains(err.Error(), infile.ErrChanged.Error())
}

func (p *Publisher) noteRestless(name string) {
	p.stale++
	p.warn("not updating %s until it stops changing", name)
}

// catchUp makes last the node's newest version, and returns the share.
func (p *Publisher) catchUp(ctx context.Context) (control.Share, error) {
	s, err := p.o.Client.FindLive(ctx, p.o.Add.Share.Live)
	switch {
	case err != nil:
	case s.Version == "" && p.o.Add.Share.Update:
		_ = os.Remove(p.indexFile) // a new share replaces it
		return s, ErrEnded
	case s.Version != "" && (p.last == nil || p.last.Cid != s.Version):
		var last *scan.Node
		if last, err = p.load(ctx, s.Version); err == nil {
			p.last = last
		}
	}
	return s, err
}

func (p *Publisher) scan(ctx context.Context) (*scan.Node, error) {
	defer p.pace.note(cpuTime())
	p.stale = 0
	return p.o.Watch.Scan(ctx, p.last)
}

// add publishes a tree, whose root it always builds anew.
func (p *Publisher) add(ctx context.Context, next scan.Node) (v Published, err error) {
	v.Deleted, next.Cid = next.Dropped(p.last), ""
	if v.Deleted > 0 && 2*v.Deleted > p.last.Files() && !p.o.Watch.AllowDeletes {
		return Published{}, &control.Error{Code: control.CodeAuth,
			Message: fmt.Sprintf("share %s: the new version would delete %d of %d files", p.o.Add.Share.Live, v.Deleted, p.last.Files()),
			Hint:    "check that its disk is mounted; to publish the deletions, start the command with --allow-deletes"}
	}
	var built []*scan.Node
	var items []control.Item
	packer, item := scan.New(p.o.Watch.Options), func(it control.Item) { items = append(items, it) }
	var packing sync.Mutex // the body of a failed request may outlive it
	pack := func(t *tar.Writer) (err error) {
		if !packing.TryLock() {
			return context.Canceled
		}
		defer packing.Unlock()
		built, err = packer.PackChanges(t, p.o.Watch.Path, &next, p.last, p.noteRestless)
		return err
	}
	if p.o.Add.InPlace {
		v.Item, err = p.o.Client.AddFiles(ctx, func(t *tar.Writer, lend control.Lend) error { packer.Lend = lend; return pack(t) }, p.o.Add, item, nil)
	} else {
		v.Item, err = p.o.Client.AddTree(ctx, pack, p.o.Add, item)
	}
	packing.Lock()
	if err != nil {
		return Published{}, err
	}
	items = append(items, v.Item)
	if len(items) != len(built) {
		return Published{}, fmt.Errorf("share %s: the daemon has reported %d of %d entries", p.o.Add.Share.Live, len(items), len(built))
	}
	for i, n := range built { // by order, since JSON changes a name that is not UTF-8
		n.Cid, n.Tsize = items[i].Cid, items[i].Tsize
		if !n.IsDir {
			v.Hashed++
		}
	}
	p.last, p.o.Add.Share.Update, p.o.Watch.AllowDeletes = &next, true, false
	p.save()
	v.Name, v.Files, v.Stale, v.Left = p.o.Add.Name, next.Files(), p.stale, packer.LeftOut()
	return v, p.recordExclusions(ctx)
}
