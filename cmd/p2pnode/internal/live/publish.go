package live

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// warningsMax bounds the warnings that are remembered so as not to be repeated.
const warningsMax = 1000

// ErrEnded means that the ticket of a running publisher was withdrawn or has expired.
var ErrEnded = errors.New("the ticket was withdrawn or has expired")

// ErrRunning means that another process publishes the folder.
var ErrRunning = errors.New("another share --live or folders run is publishing it")

// PublishOptions configure a Publisher. Those without a default are required.
type PublishOptions struct {
	Client *control.Client
	Repo   string             // the folder for the index
	Add    control.AddOptions // with Share.Live
	Watch  scan.Watch         // its AllowDeletes holds for the first version alone. With Ticket, its Path may be empty.
	// Once says that no later version follows, so a busy file is worth waiting for.
	Once bool
	// ResetExcludes makes Watch.Ignore replace the share's exclusions, to which it is otherwise added.
	ResetExcludes bool
	// CopyFolders hold copies of the exclusions, which outlive a rollback of the repo. Default: none.
	CopyFolders []string
	// Ticket is that of a share which the publisher continues, with the recorded exclusions. Default: the first version
	// finds the share, or makes it.
	Ticket string
	// Reconnect replaces Client when Run has lost the node that serves a ticket. Default: Client stays.
	Reconnect func(ctx context.Context, ticketText string) (*control.Client, error)
	// Events is shared by the folders of a process. Default: the publisher is alone.
	Events *watch.Queue
	// Board shows the status of Run. Default: none.
	Board      *Board
	Warn, Note func(format string, args ...any)
}

// Published describes a version.
type Published struct {
	control.Item     // the first has the ticket
	Files        int `json:"files"`
	Hashed       int `json:"hashed"`
	Deleted      int `json:"deleted"`
	Stale        int `json:"stale,omitempty"` // unreadable or restless paths, which are as in the version before
}

// A Publisher adds the versions of one folder. It is not safe for concurrent use.
type Publisher struct {
	o          PublishOptions
	indexFile  string
	lock       *flock.Flock
	last       *scan.Node    // nil before the first version
	share      control.Share // as the attempt began; zero before the first version
	failedAdds int           // in a row. Only they lengthen the pause, since a refused version costs no more than a scan.
	exclusions exclusions
	pace       pace
	patience   time.Duration // settleTimeMax outside tests
	stale      int           // restless groups, since the last scan began
	held       []string      // their paths
	announced  bool          // an add has reached the node since it was connected, and so renewed the head of a restored repo
	unread     []string      // the paths that the last scan could not read
	incomplete []string      // the databases and stores that the last scan held back for an excluded file
	cooling    cooling
	deadTicket error          // why no follower can reach this node by the ticket; or nil
	busy       map[string]int // the rounds in which each group was restless, in this attempt and at the end of the one before
	warned     map[string]bool

	readings     map[string]*reading // by the first paths of their groups
	readingReady chan struct{}       // signalled when a reading becomes ready
}

func indexFileOf(o PublishOptions) string {
	sum := sha256.Sum256([]byte(o.Add.Share.Live))
	return filepath.Join(o.Repo, fmt.Sprintf("%s%x", indexPrefix, sum[:16]))
}

// OpenPublisher locks the folder for publishing. The error is ErrRunning if another process holds the lock.
func OpenPublisher(o PublishOptions) (*Publisher, error) {
	o.Add.Share = new(*o.Add.Share)
	o.Add.Share.Update = o.Ticket != ""
	o.Board = cmp.Or(o.Board, new(Board))
	o.Watch.NeededModes = true
	p := &Publisher{o: o, indexFile: indexFileOf(o), patience: settleTimeMax, warned: make(map[string]bool)}
	p.readings = make(map[string]*reading)
	p.readingReady = make(chan struct{}, 1)

	p.o.Watch.OnLeftOut = func(name, why string) { p.warn("left out %s: %s", name, why) }
	p.o.Watch.OnLinkOut = func(name string) {
		p.warn("%s is a symbolic link that leads out of the folder, so followers skip it; put a copy of its target there", name)
	}
	p.o.Watch.OnUnreadable = func(name string, err error) {
		p.unread = append(p.unread, p.treePath(name))
		p.warn("not updating %s: %v", name, err)
	}
	p.o.Watch.OnIncomplete = func(name string, err error) {
		p.incomplete = append(p.incomplete, p.treePath(name))
		p.warn("not updating %s: %v", name, err)
	}
	p.o.Watch.InPlace = p.o.Add.InPlace
	p.o.Watch.OnPublishedSecret = func(name, advice string) { p.warn("still sharing %s, as earlier versions did: %s", name, advice) }
	p.o.Watch.OnDroppedSecret = func(name, advice string) {
		p.warn("no longer sharing %s, so followers move it to their trash: %s", name, advice)
	}
	p.o.Watch.OnLookalike = p.noteLookalike
	p.o.Watch.CheckFollowed = p.checkFollowed

	p.lock = flock.New(p.indexFile + lockSuffix)
	if locked, err := p.lock.TryLock(); !locked && err == nil { // another user's repo has no room for a lock
		return nil, fmt.Errorf("share %s: %w; stop that one first", o.Add.Share.Live, ErrRunning)
	}
	_ = os.Remove(p.indexFile + releaseSuffix) // it was meant for an earlier publisher
	p.o.Watch.Events = watch.New(o.Events)
	return p, nil
}

// Close ends the publishing. The share stays.
func (p *Publisher) Close() error {
	p.abandonReadings()
	p.o.Watch.Events.Close()
	return p.lock.Close()
}

func (p *Publisher) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !p.warned[text] && len(p.warned) < warningsMax {
		p.warned[text] = true
		p.o.Warn("%s", text)
	}
}

// treePath returns the path in the tree of a file that a scan has named.
func (p *Publisher) treePath(name string) string {
	at, _ := filepath.Rel(p.o.Watch.Path, name) // it begins with that path
	return filepath.ToSlash(at)
}

// describe returns an error with its remedy.
func describe(err error) string {
	if hint := control.Explain(err).Hint; hint != "" {
		return err.Error() + "; " + hint
	}
	return err.Error()
}

// begin brings the publisher up to date with the node, and returns the first scan of an attempt.
func (p *Publisher) begin(ctx context.Context) (*scan.Node, error) {
	err := p.catchUp(ctx)
	if err == nil && p.o.Ticket != "" && !p.announced {
		err = p.checkIssuer(ctx)
	}
	if err == nil && p.exclusions.Standing == nil {
		err = p.recallExclusions(ctx)
	}
	if err != nil {
		return nil, err
	}

	now, err := p.scan(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.checkUnrecorded(now); err != nil {
		return nil, err
	}
	return now, p.recordExclusions(ctx)
}

// catchUp makes p.last the share's newest version on the node. It returns ErrEnded if the ticket's share is gone.
func (p *Publisher) catchUp(ctx context.Context) error {
	s, err := p.o.Client.FindLive(ctx, p.o.Add.Share.Live)
	p.share = s
	switch {
	case err != nil:
	case p.o.Ticket != "" && s.Cid != keyOf(p.o.Ticket):
		_ = os.Remove(p.indexFile) // a new share replaces it
		return ErrEnded
	case s.Paused:
		return fmt.Errorf("share %s: %w", p.o.Add.Share.Live, ticket.ErrPaused)
	case s.Version != "" && (p.last == nil || p.last.Cid != s.Version):
		if err := p.resolve(); err != nil { // the index is valid for one path
			return err
		}
		var last *scan.Node
		if last, err = p.load(ctx, s.Version); err == nil {
			p.last = last
			p.o.Watch.Events.Forget()
			p.o.Watch.Events.SetFiles(last.Files())
		}
	}
	return err
}

// checkIssuer notes whether the ticket names another peer, as after a restore without the key. The versions are
// published all the same, for the holders of a newer ticket.
func (p *Publisher) checkIssuer(ctx context.Context) error {
	self, err := p.o.Client.ID(ctx)
	if err != nil {
		return err
	}

	p.deadTicket = nil
	if t, err := ticket.Parse(p.o.Ticket); err == nil && t.Peer.ID.String() != self.ID {
		p.deadTicket = &control.Error{
			Code:    control.CodeAuth,
			Message: fmt.Sprintf("share %s: its ticket names the node %s, and this repo has another key", p.o.Add.Share.Live, t.Peer.ID),
			Hint:    "restore the backup with --key; or run share --live --remember on the folder again, and send the followers the ticket that it prints",
		}
	}
	return nil
}

// keyOf returns the CID by which the share of a live ticket is listed.
func keyOf(text string) string {
	t, _ := ticket.Parse(text) // the result for an invalid one is that of no share
	return t.Root.String()
}

// scan reads the folder. If it finds new patterns in an ignore file, it scans again in full, since they also apply to
// folders without events.
func (p *Publisher) scan(ctx context.Context) (*scan.Node, error) {
	patterns := p.exclusions.Text()
	now, err := p.scanOnce(ctx)
	if p.last == nil || p.exclusions.Text() == patterns {
		return now, err
	}
	p.o.Watch.Events.Forget()
	return p.scanOnce(ctx)
}

func (p *Publisher) scanOnce(ctx context.Context) (*scan.Node, error) {
	defer p.pace.measure()()
	p.stale = 0
	p.held = nil
	p.unread = nil
	p.incomplete = nil
	if err := p.resolve(); err != nil {
		return nil, err
	}

	now, err := p.o.Watch.Scan(ctx, p.last)
	if err != nil {
		return nil, err
	}
	return p.postpone(now), nil
}

// resolve follows the links in the share's path, which a deployment may have pointed at the next release.
func (p *Publisher) resolve() error {
	dir, err := filepath.EvalSymlinks(p.o.Add.Share.Live)
	if err != nil || dir == p.o.Watch.Path {
		return err
	}

	repo, err := p.o.Watch.Private.Enclosing(dir)
	if err != nil {
		return err
	}
	if repo != "" {
		return fmt.Errorf("share %s: it now leads into %s, which contains a private key", p.o.Add.Share.Live, repo)
	}

	if p.o.Watch.Path != "" {
		p.o.Note("%s now leads to %s", p.o.Add.Share.Live, dir)
	}
	p.o.Watch.Path = dir
	doubt(p.last, p.o.Add.InPlace) // the node finds in-place files by their paths
	return nil
}

// add publishes a tree, whose root it always builds anew.
func (p *Publisher) add(ctx context.Context, next scan.Node) (Published, error) {
	if err := p.checkLoss(&next); err != nil {
		return Published{}, err
	}

	costs := costsOf(&next, p.last)
	v, err := p.finish(ctx, p.startUpload(ctx, p.o.Watch.Options, nil, func() {}), next)
	if isChanged(err) && !p.o.Once { // a failed read costs as much as a successful one
		p.cooling.noteAdded(time.Now(), costs)
	}
	return v, err
}

// finish completes an upload with the tree next, and makes that the last version.
func (p *Publisher) finish(ctx context.Context, u *upload, next scan.Node) (v Published, _ error) {
	v.Deleted = next.Dropped(p.last)
	next.Cid = ""
	var built []*scan.Node
	items, err := u.finish(func(t *tar.Writer) (err error) {
		built, err = u.packer.PackChanges(ctx, t, p.o.Watch.Path, &next, p.last, func(at string) { p.noteRestless(at) })
		if err == nil && p.checkLoss(&next) != nil { // the new files that made up for the loss have vanished meanwhile
			return infile.ErrChanged
		}
		return err
	})
	if err != nil {
		p.failedAdds++
		return Published{}, err
	}

	v.Item = items[len(items)-1]
	if len(items) != len(built) {
		return Published{}, fmt.Errorf("share %s: the daemon has reported %d of %d entries", p.o.Add.Share.Live, len(items), len(built))
	}

	// The CIDs are matched to the nodes by order, since JSON changes a name that is not UTF-8.
	for i, n := range built {
		n.Cid, n.Tsize = items[i].Cid, items[i].Tsize
		if !n.IsDir {
			v.Hashed++
		}
	}

	// The version is published. Later ones update this share, and need a new consent for large deletions.
	p.cooling.noteAdded(time.Now(), costsOf(&next, p.last))
	p.announced = true
	p.o.Ticket = cmp.Or(p.o.Ticket, v.Ticket)
	p.last = &next
	p.o.Add.Share.Update = true
	p.o.Watch.AllowDeletes = false
	p.save()

	v.Name = p.o.Add.Name
	v.Files = next.Files()
	v.Stale = p.stale + len(p.unread) + len(p.incomplete)
	p.o.Watch.Events.SetFiles(v.Files)
	return v, p.recordExclusions(ctx)
}
