package stored

import (
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Step is the change from one state of a document to the next.
// replica.Step documents it.
type Step struct {
	Version []commit.ID
	Locked  int
	Deltas  []crdt.Delta
	Whole   bool
	Authors []commit.Author
	Local   bool
	Origin  string
}

// FollowPacked calls f with every step of the document once it is on disk: see replica.Doc.FollowPacked.
func (d *Doc) FollowPacked(ctx context.Context, f func(Step)) error {
	if err := d.addFollower(ctx, &f); err != nil {
		return fmt.Errorf("follow %s: %w", d.id, err)
	}
	defer func() {
		d.observers.mu.Lock()
		defer d.observers.mu.Unlock()
		d.observers.followers = slices.DeleteFunc(slices.Clone(d.observers.followers), func(other *func(Step)) bool { return other == &f })
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-d.set.closed:
		return store.ErrClosed
	case <-d.Gone():
		return store.ErrUnknown
	}
}

// Flush waits until every edit that reads have shown so far is on disk, and has reached the followers.
func (d *Doc) Flush(ctx context.Context) error {
	if err := d.takeTurn(ctx); err != nil {
		return fmt.Errorf("flush %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	_, err := d.writeInTurn(ctx, Flush)
	return err
}

func (d *Doc) addFollower(ctx context.Context, f *func(Step)) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	var first Step
	if _, err := d.writeInTurn(ctx, func(c *Change) error { first = c.State.track(); return nil }); err != nil {
		return err
	}
	(*f)(first)
	d.observers.mu.Lock()
	defer d.observers.mu.Unlock()
	d.observers.followers = append(slices.Clip(d.observers.followers), f)
	return nil
}

func (o *observers) following() []*func(Step) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.followers
}

// publish passes steps to the followers. The caller holds the turn.
func (o *observers) publish(steps ...Step) {
	for _, f := range o.following() {
		for _, s := range steps {
			(*f)(s)
		}
	}
}

// track starts to record steps, and returns the current state as a whole step. Edits must be sealed and recorded.
func (s *State) track() Step {
	s.Core.Deltas()
	version, _ := s.Core.Version()
	s.recorded = &Step{Version: version, Locked: s.Core.Locked()}
	return Step{Version: version, Locked: s.Core.Locked(), Deltas: s.Core.PackedContent(), Whole: true}
}

// record completes a step with the changes since the previous one, and queues it unless there are none. Edits must be
// sealed.
func (s *State) record(step Step) {
	if s.recorded == nil {
		return
	}
	step.Version, _ = s.Core.Version()
	step.Locked, step.Deltas = s.Core.Locked(), s.Core.MarkedDeltas()
	if len(step.Deltas) > 0 || step.Locked != s.recorded.Locked || !slices.Equal(step.Version, s.recorded.Version) {
		s.steps = append(s.steps, step)
		s.recorded = &Step{Version: step.Version, Locked: step.Locked}
	}
}

func (s *State) recordOwn(origin string, author commit.Author) {
	if s.recorded != nil {
		s.record(Step{Authors: []commit.Author{author}, Local: true, Origin: origin})
	}
}

// recordRest records the step that the change's operation has made.
func (c *Change) recordRest() {
	s := c.State
	if s.recorded == nil {
		return
	}
	if len(c.Report.Applied) == 0 {
		s.recordOwn("", commit.AuthorOf(c.Key))
	}
	var step Step
	seen := make(map[commit.Author]bool)
	for _, b := range c.Report.Applied {
		id, _ := commit.IDOf(b.Cid())
		if a, ok := s.Core.AuthorOf(id); ok && !seen[a] {
			seen[a] = true
			step.Authors = append(step.Authors, a)
		}
	}
	s.record(step)
}
