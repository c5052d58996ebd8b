package attach

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

const (
	// policyPrefix and a document's ID are an empty key: all its attachments are fetched.
	policyPrefix = "/attachmentpolicy"
	// workersMax is how many documents have their attachments fetched at a time.
	workersMax = 4
	// retryPause is the pause after a first failure. It doubles up to retryPauseMax. A member's arrival ends it.
	retryPause    = 5 * time.Second
	retryPauseMax = 10 * time.Minute
)

// policy fetches all attachments of some documents in the background.
type policy struct {
	set  *Set
	wake chan struct{} // a token when a job may be due

	mu   sync.Mutex // guards the following fields, and all jobs
	all  map[commit.ID]bool
	jobs map[commit.ID]*job // documents that may lack attachments
}

// A job is the work on one document.
type job struct {
	due       time.Time             // zero while it runs, unless it is to run again
	pause     time.Duration         // after the last failure
	cancel    context.CancelFunc    // nil unless it runs
	members   map[peer.ID]commit.ID // as of the last run
	malformed map[cid.Cid]bool      // not tried again; only the running job uses it
}

func policyKey(doc commit.ID) ds.Key { return ds.NewKey(policyPrefix).ChildString(doc.String()) }

func openPolicy(ctx context.Context, s *Set) (*policy, error) {
	all, err := readPolicy(ctx, s.o.State)
	return &policy{set: s, wake: make(chan struct{}, 1), all: all, jobs: make(map[commit.ID]*job)}, err
}

func readPolicy(ctx context.Context, state ds.Read) (map[commit.ID]bool, error) {
	all := make(map[commit.ID]bool)
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: policyPrefix, KeysOnly: true}) {
		if err != nil {
			return all, fmt.Errorf("read policies of attachments: %w", err)
		}
		c, _ := cid.Decode(ds.RawKey(e.Key).BaseNamespace())
		if doc, ok := commit.IDOf(c); ok {
			all[doc] = true
		}
	}
	return all, nil
}

// FetchesAll reports whether all attachments of a document are fetched in the background.
func (s *Set) FetchesAll(doc commit.ID) bool {
	s.policy.mu.Lock()
	defer s.policy.mu.Unlock()
	return s.o.FetchAll || s.policy.all[doc]
}

// SetFetchAll durably sets whether all attachments of a document are fetched in the background.
func (s *Set) SetFetchAll(ctx context.Context, doc commit.ID, all bool) (err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if all {
		err = s.o.State.Put(ctx, policyKey(doc), nil)
	} else {
		err = s.o.State.Delete(ctx, policyKey(doc))
	}
	if err != nil {
		return err
	}
	s.policy.mu.Lock()
	delete(s.policy.all, doc)
	if all {
		s.policy.all[doc] = true
	}
	s.policy.mu.Unlock()
	s.policy.review(doc)
	return nil
}

// forget drops the policy of a document that is gone.
func (p *policy) forget(ctx context.Context, doc commit.ID) {
	p.mu.Lock()
	had := p.all[doc]
	if j := p.jobs[doc]; j != nil && j.cancel != nil {
		j.cancel()
	}
	p.mu.Unlock()
	if had {
		_ = p.set.SetFetchAll(ctx, doc, false) // a leftover applies only if the document comes back
	}
}

// saved returns the policies in another repo's state, as records without a root.
func (p *policy) saved(ctx context.Context, state ds.Read) (saved []retain.Saved, _ error) {
	all, err := readPolicy(ctx, state)
	for doc := range all {
		saved = append(saved, retain.Saved{Adopt: func(ctx context.Context) (bool, error) {
			return true, p.set.SetFetchAll(ctx, doc, true)
		}})
	}
	return saved, err
}

// review makes a document's job due, or ends it if the policy no longer asks for it.
func (p *policy) review(doc commit.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch j, wanted := p.jobs[doc], p.set.o.FetchAll || p.all[doc]; {
	case wanted && j == nil:
		p.jobs[doc] = &job{due: time.Now(), malformed: make(map[cid.Cid]bool)}
	case wanted:
		j.due = time.Now()
	case j != nil:
		delete(p.jobs, doc)
		if j.cancel != nil {
			j.cancel()
		}
	}
	signal(p.wake)
}

// Run applies the policies until ctx ends. It needs Serve.
func (s *Set) Run(ctx context.Context) error {
	identified, err := s.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return fmt.Errorf("watch connections: %w", err)
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	defer identified.Close()
	for {
		var timeout <-chan time.Time
		if next := s.policy.startDue(ctx, &workers); !next.IsZero() {
			timeout = time.After(time.Until(next))
		}
		select {
		case e := <-identified.Out():
			s.policy.arrived(e.(event.EvtPeerIdentificationCompleted).Peer)
		case <-s.policy.wake:
		case <-timeout:
		case <-ctx.Done():
			return nil
		}
	}
}

// arrived makes those jobs due that a newly connected peer may help with.
func (p *policy) arrived(id peer.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, j := range p.jobs {
		if _, ok := j.members[id]; ok {
			j.due = time.Now()
		}
	}
}

// startDue starts due jobs, and returns when the next one is due, or the zero Time.
func (p *policy) startDue(ctx context.Context, workers *sync.WaitGroup) (next time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	free, now := workersMax, time.Now()
	for _, j := range p.jobs {
		if j.cancel != nil {
			free--
		}
	}
	for doc, j := range p.jobs {
		switch {
		case j.cancel != nil:
		case j.due.After(now):
			if next.IsZero() || j.due.Before(next) {
				next = j.due
			}
		case free > 0:
			ctx, cancel := context.WithCancel(ctx)
			free, j.cancel, j.due = free-1, cancel, time.Time{}
			workers.Go(func() { p.finish(doc, j, p.work(ctx, doc, j)) })
		}
	}
	return next
}

func (p *policy) work(ctx context.Context, doc commit.ID, j *job) error {
	s := p.set
	d, err := s.docs.Lookup(doc)
	if err != nil {
		if len(s.missing(ctx, doc)) == 0 {
			return nil // it is forgotten
		}
		return err // it is still being added
	}
	roots := slices.DeleteFunc(s.missing(ctx, doc), func(root cid.Cid) bool { return j.malformed[root] })
	if len(roots) == 0 || d.IsKeeper() { // a keeper fetches within its quota
		return nil
	}
	members := s.members(ctx, d)
	p.mu.Lock()
	j.members = members
	p.mu.Unlock()
	return s.fetchEach(ctx, roots, func(root cid.Cid) { j.malformed[root] = true })
}

func (p *policy) finish(doc commit.ID, j *job, err error) {
	if err != nil {
		p.set.o.Logger.Debug("cannot fetch all attachments of a document", "doc", doc, "err", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	defer signal(p.wake)
	j.cancel()
	switch j.cancel = nil; {
	case !j.due.IsZero():
	case err != nil:
		j.pause = max(backoff.Delay(j.pause, retryPauseMax, 1), retryPause)
		j.due = time.Now().Add(j.pause)
	case p.jobs[doc] == j:
		delete(p.jobs, doc)
	}
}
