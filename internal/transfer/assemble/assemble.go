// Package assemble is the node's side of a download that is written once: leaves go to their offsets in the files of
// a client, in any order, and are served to peers from there. Leaves that an older copy or an interrupted download
// holds are not fetched, and of the others only the differences are (older.go).
//
// Read assemble.go first. A client opens a [Job] and calls Plan until the plan is final. Each call is a [Round]: a walk
// over the tree that names further files. For these the client passes older copies to Reuse, and parts, the unfinished
// files that the leaves go to, to Into. Then it calls Fetch, Keep and Close. Package extract is that client; it alone
// chooses names, and moves the files to them.
//
// Invariant: a job reads or writes only files that its client has opened for that access and passed to it. It trusts
// no byte on disk that it has not hashed, so it keeps no state across a crash. No byte of a private offer reaches the
// node's store, and so no peer.
package assemble

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrUnsuitable means that a download cannot be assembled, but may still be streamed.
var ErrUnsuitable = errors.New("cannot write in place")

// Entry is a file, folder or symbolic link of the tree. It may be sent as JSON.
type Entry struct {
	ID     int         `json:"id,omitempty"`   // of a file that has blocks, from 1
	Path   []byte      `json:"path,omitempty"` // from the root, not always UTF-8; untrusted
	Type   unixfs.Type `json:"kind"`
	Size   int64       `json:"size,omitempty"` // bytes; an estimate until Fetch
	Mode   fs.FileMode `json:"mode,omitempty"`
	Time   *[2]int64   `json:"time,omitempty"` // Unix seconds and nanoseconds, since JSON has no year beyond 9999
	Target []byte      `json:"target,omitempty"`
	Holes  int64       `json:"holes,omitempty"` // bytes that are known to be zeros
	// Guess: the entry's block is unread, so it may be a folder or link. Unless it gets a part or is unchanged, the next
	// round names it again.
	Guess   bool `json:"guess,omitempty"`
	Missing bool `json:"missing,omitempty"` // see Job.Fetch
	Private bool `json:"private,omitempty"` // after Fetch: the file has bytes of a private offer
	Unsent  bool `json:"unsent,omitempty"`  // after Fetch: it has private blocks of the node, which its sender may only have named

	// For a client in the node's process:
	Cid  cid.Cid `json:"-"`
	Held bool    `json:"-"` // see Options.Has; its type is unknown
}

// ModTime is zero if none is recorded.
func (e Entry) ModTime() time.Time {
	if e.Time == nil {
		return time.Time{}
	}
	return time.Unix(e.Time[0], e.Time[1])
}

// Round is what one call of Plan has found.
type Round struct {
	Cid   cid.Cid `json:"cid"`
	Root  Entry   `json:"root"`
	Size  int64   `json:"size"`  // estimated bytes of all files
	Final bool    `json:"final"` // no further round is needed
	Files []Entry `json:"-"`     // the new ones, and earlier guesses that still need a part
	// Shallow: Files are only names in the root, for Suggest. Those whose nodes are missing have the size of their DAG.
	Shallow bool `json:"shallow,omitempty"`
}

// Offer is a client's file for the entry with that ID.
type Offer struct {
	ID    int      `json:"id"`
	Path  []byte   `json:"path"`            // absolute
	File  *os.File `json:"-"`               // open; the caller closes it. Keep needs none.
	Name  string   `json:"name,omitempty"`  // for Into: the user's name of the file, for errors
	Stays bool     `json:"stays,omitempty"` // for Reuse: the entry is not fetched, even if it differs
	// Elsewhere, for Reuse: the file has another path than the entry, and only supplies bytes. With the ID 0 it is a
	// stray, which belongs to no entry, and is read only if leaves are missing.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Private, for Reuse and Into: the bytes that the file has now may go into parts, but to no peer.
	Private bool `json:"private,omitempty"`
	// Known, for Reuse: the sender may have these bytes, and so may learn which small pieces of a leaf they supply.
	Known bool `json:"known,omitempty"`
	// ToRepo, for Into: the leaves that arrive for the file are stored in the repo too, as far as it has room.
	ToRepo bool `json:"to_repo,omitempty"`
}

// Node is a Job as its client sees it, which may be in another process. The calls may close the offered files.
type Node interface {
	Plan(ctx context.Context) (Round, error)
	Suggest(ctx context.Context, nodes [][]byte, root cid.Cid) error
	Reuse(ctx context.Context, olds []Offer, toRepo bool) (same []bool, err error)
	Into(ctx context.Context, parts []Offer) error
	Tree(ctx context.Context) ([]Entry, error)
	Fetch(ctx context.Context) ([]Entry, error)
	Keep(ctx context.Context, moved []Offer) error
}

// OffersMax is the most offers in one call of a Node.
const OffersMax = 128

// Source is the part of a node that one job works with.
type Source struct {
	Options
	Life  *lifetime.Lifetime
	Files *inplace.Store
	// Store holds the node's blocks, those in Files too.
	Store blockstore.Store
	// Session gets a block from the store or the network, and fetches no other.
	Session block.Getter
	// Await is Session.Get without the bytes.
	Await func(context.Context, cid.Cid) error
	// AwaitNodes returns when Store has the inner nodes that Session is fetching together, if any.
	AwaitNodes func(context.Context)
	// Describe serves a Sparing job. Described is its result for the root, or nil.
	Describe  unixfs.Describer
	Described *unixfs.Link
	// Keeps, unless nil, reports whether Options.Only leaves an entry in the tree.
	Keeps func(path string) bool
	// Clone is that of the node's disk.Store.
	Clone func(dst *os.File, offset int64, b block.Block) bool
	// FetchNodes makes the Session of an Update fetch all inner nodes, and ask the swarm for the leaves.
	FetchNodes func()
	// FetchAll makes Session fetch every missing block, in the order that suits the swarm.
	FetchAll func()
	// Reuse is exchange.Session.Reuse, for the leaves that the swarm fetches. ReuseFor is for one that is fetched alone.
	Reuse    func(exchange.Older)
	ReuseFor func(leaf cid.Cid, older exchange.Older)
	// Succeed has changed nodes fetched as their differences from those below an earlier root, which are stored or rebuilt.
	Succeed func(earlier cid.Cid, rebuilt map[cid.Cid]block.Block)
	// Trusts reports whether a peer may have the bytes of Known offers.
	Trusts func(peer.ID) bool
	// Unsent reports whether a stored block is private, and has not come from the sender.
	Unsent func(context.Context, cid.Cid) bool
	// Flush waits until the blocks that Session has returned have gone through Put.
	Flush func(context.Context) error
	// Announce tells the exchange of blocks that it did not fetch.
	Announce func(context.Context, ...cid.Cid)
	// Transfer reports the progress of Session.
	Transfer func() exchange.Progress
	// End is called once, by Close.
	End func(Outcome)
}

// Jobs are the running jobs of a node. The zero value has none.
type Jobs struct {
	// built has the leaves with private bytes that are on their way to Put, with their jobs, which may have ended.
	built sync.Map

	mu   sync.Mutex
	list []*Job // replaced, never changed
}

// Job is one download. Its methods are safe for concurrent use, and run one at a time, except for Progress.
type Job struct {
	jobs *Jobs
	src  Source
	root cid.Cid

	done, total atomic.Int64 // bytes
	writers     sync.Pool    // of *outfile.Sparse, which has a large buffer
	failed      chan struct{}
	failOnce    sync.Once
	failure     error        // of a write; set before failed is closed
	losses      atomic.Int32 // leaves that no source has

	private   *inplace.Store // the leaves of private offers
	withholds atomic.Bool    // it has some
	built     sync.Map       // the set of leaves that the exchange has built from private offers

	calls     sync.Mutex // held by each method; guards the following fields
	rounds    int
	awaited   int                 // the last round that has called AwaitNodes
	described int                 // how many of files have had their turn with Describe
	zeros     map[int64][]cid.Cid // the leaves of so many zeros
	byPath    map[string]*file
	files     []*file // by ID, from 1
	tree      []*file // every entry, in depth-first order; nil before the final round
	outcome   Outcome
	closed    bool

	suggested     map[cid.Cid]block.Block
	suggestedSize int             // bytes
	borrowed      []*inplace.File // see Offer.Elsewhere

	remnants           []*remnant
	hasPrivateRemnants bool
	swarms             bool // Session fetches the tree as a whole

	writing sync.RWMutex // held shared during a write, and exclusively to change what follows, or a file's part
	sealed  bool         // nothing is written any more
	leaves  map[cid.Cid][]*extent
}

// Open starts the job of the tree below root.
func (js *Jobs) Open(root cid.Cid, src Source) *Job {
	j := &Job{jobs: js, src: src, root: root, failed: make(chan struct{}), suggested: make(map[cid.Cid]block.Block), private: newPrivateStore(),
		swarms: !src.Update,
		zeros:  make(map[int64][]cid.Cid), byPath: make(map[string]*file), leaves: make(map[cid.Cid][]*extent)}
	js.mu.Lock()
	defer js.mu.Unlock()
	js.list = append(slices.Clip(js.list), j)
	return j
}

func (js *Jobs) running() []*Job {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.list
}

// Divert returns a store whose Put writes the leaves that a job waits for to its files, and the rest to store.
func (js *Jobs) Divert(store blockstore.Store) blockstore.Store { return diverted{store, js} }

type diverted struct {
	blockstore.Store
	jobs *Jobs
}

func (d diverted) Put(ctx context.Context, blocks ...block.Block) error {
	blocks, built := d.jobs.takeBuilt(ctx, blocks)
	for _, j := range d.jobs.running() {
		blocks = j.take(ctx, blocks, d.Store)
	}

	err := ctx.Err() // the store may still be copying them then
	if len(blocks) > 0 {
		err = d.Store.Put(ctx, blocks...)
	}
	if err != nil {
		return err // the exchange may put the built leaves again
	}
	for _, c := range built {
		d.jobs.built.Delete(c)
	}
	return nil
}

// call runs f as a method of the job. Its context ends early when the node closes or a write fails.
func (j *Job) call(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, call, err := j.src.Life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)

	j.calls.Lock()
	defer j.calls.Unlock()
	if j.closed {
		return fs.ErrClosed
	}

	// The exchange writes leaves on its own goroutines. A failure there ends f, and replaces f's error.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-j.failed:
			cancel()
		case <-ctx.Done():
		}
	}()

	err = f(ctx)
	if notify.Closed(j.failed) {
		return j.failure
	}
	return err
}

func (j *Job) fail(err error) {
	j.failOnce.Do(func() {
		j.failure = err
		close(j.failed)
	})
}

// Progress returns the bytes that need no more work, and an estimate of all.
func (j *Job) Progress() (done, total int64) { return j.done.Load(), j.total.Load() }

// Transfer reports the progress of the network transfer.
func (j *Job) Transfer() exchange.Progress { return j.src.Transfer() }

// Keep notes where the client has moved its parts. Their leaves, and those of unchanged files, are served like cached
// blocks until they are collected or the node closes, unless they are from a private offer.
func (j *Job) Keep(ctx context.Context, moved []Offer) error {
	return j.call(ctx, func(ctx context.Context) error {
		j.seal()
		var kept []*inplace.File
		for _, m := range moved {
			f, err := j.fileOf(m)
			if err != nil {
				return err
			}
			f.kept = f.part != nil && f.part.tracked.Move(string(m.Path)) == nil // else it is forgotten
			if f.kept {
				kept = append(kept, f.part.tracked)
			}
		}
		return j.save(ctx, kept)
	})
}

// save makes the references into files durable, if the client has set Options.Has.
func (j *Job) save(ctx context.Context, files []*inplace.File) error {
	if j.src.Has == nil {
		return nil
	}
	return j.src.Files.Save(ctx, files...)
}

// seal waits for running writes, and refuses later ones.
func (j *Job) seal() {
	j.writing.Lock()
	defer j.writing.Unlock()
	j.sealed = true
}

// Close ends the job, after a running call has returned. It leaves the files as they are.
func (j *Job) Close() error {
	j.calls.Lock()
	defer j.calls.Unlock()
	if j.closed {
		return nil
	}
	j.closed = true

	j.jobs.mu.Lock()
	j.jobs.list = slices.DeleteFunc(slices.Clone(j.jobs.list), func(other *Job) bool { return other == j })
	j.jobs.mu.Unlock()
	j.seal()

	// Only unchanged older copies and kept parts go on being served. The references into all other files are dropped.
	gone := j.borrowed
	for _, f := range j.files {
		if f.old != nil && (!f.same || f.part != nil) {
			gone = append(gone, f.old)
		}
		if f.part != nil && !f.kept {
			gone = append(gone, f.part.tracked)
		}
	}
	defer j.src.End(j.outcome)
	return j.src.Files.Forget(context.Background(), gone...)
}

// Outcome is how an attempt at a download has ended.
type Outcome int

// The outcomes.
const (
	// Interrupted keeps the download for a later attempt.
	Interrupted Outcome = iota
	// Complete ends the download.
	Complete
	// Abandoned keeps no download that this attempt began: it was a dry run, or has filled the storage and
	// would keep every other write out.
	Abandoned
)
