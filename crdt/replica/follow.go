package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Step is the change from one state of a document to the next. Followers share it, and must not modify it.
type Step struct {
	// Version is the new state's: see [crdt.Doc.Version]. Locked counts the commits that it omits for lack of a key.
	Version []commit.ID
	Locked  int
	// Deltas turn the previous state into the new one. If Whole is set, they start from an empty document instead.
	Deltas []crdt.Delta
	Whole  bool
	// Authors have made the step's commits. Local means that they are all this node's, and Origin is the label that
	// was passed to Transact or Revert.
	Authors []commit.Author
	Local   bool
	Origin  string
}

// Follow calls f with every step of the document once it is on disk, and before the edit that made it returns. The
// first step is whole, and so is one after the document was reloaded. A copy that applies all steps always equals the
// document, which [Doc.Watch] with [Doc.Diff] cannot promise. Package crdt/app keeps such a copy.
//
// The document waits for f, which must not call it. Follow returns the error of ctx, [ErrClosed] after Close, or
// [ErrUnknown] after Forget.
func (d *Doc) Follow(ctx context.Context, f func(Step)) error {
	if f == nil {
		return fmt.Errorf("follow %s: the function is nil", d.id)
	}
	return d.FollowPacked(ctx, func(s Step) {
		if s.Whole {
			s.Deltas = crdt.Unpack(s.Deltas)
		}
		f(s)
	})
}

// FollowPacked is Follow for large documents: a whole step has the deltas of [crdt.Doc.PackedContent].
func (d *Doc) FollowPacked(ctx context.Context, f func(Step)) error {
	if f == nil {
		return fmt.Errorf("follow %s: the function is nil", d.id)
	}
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
	case <-d.replica.closed:
		return ErrClosed
	case <-d.gone:
		return ErrUnknown
	}
}

// Flush waits until every edit that reads have shown so far is on disk, and has reached the followers.
func (d *Doc) Flush(ctx context.Context) error {
	if err := d.takeTurn(ctx); err != nil {
		return fmt.Errorf("flush %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	_, err := d.writeInTurn(ctx, flush)
	return err
}

func (d *Doc) addFollower(ctx context.Context, f *func(Step)) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	var first Step
	if _, err := d.writeInTurn(ctx, func(c *change) error { first = c.state.track(); return nil }); err != nil {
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
func (s *state) track() Step {
	s.core.Deltas()
	version, _ := s.core.Version()
	s.recorded = &Step{Version: version, Locked: s.core.Locked()}
	return Step{Version: version, Locked: s.core.Locked(), Deltas: s.core.PackedContent(), Whole: true}
}

// record completes a step with the changes since the previous one, and queues it unless there are none. Edits must be
// sealed.
func (s *state) record(step Step) {
	if s.recorded == nil {
		return
	}
	step.Version, _ = s.core.Version()
	step.Locked, step.Deltas = s.core.Locked(), s.core.MarkedDeltas()
	if len(step.Deltas) > 0 || step.Locked != s.recorded.Locked || !slices.Equal(step.Version, s.recorded.Version) {
		s.steps = append(s.steps, step)
		s.recorded = &Step{Version: step.Version, Locked: step.Locked}
	}
}

func (s *state) recordOwn(origin string, author commit.Author) {
	if s.recorded != nil {
		s.record(Step{Authors: []commit.Author{author}, Local: true, Origin: origin})
	}
}

// recordRest records the step that the change's operation has made.
func (c *change) recordRest() {
	s := c.state
	if s.recorded == nil {
		return
	}
	if len(c.report.Applied) == 0 {
		s.recordOwn("", commit.AuthorOf(c.key))
	}
	var step Step
	seen := make(map[commit.Author]bool)
	for _, b := range c.report.Applied {
		id, _ := commit.IDOf(b.Cid())
		if a, ok := s.core.AuthorOf(id); ok && !seen[a] {
			seen[a] = true
			step.Authors = append(step.Authors, a)
		}
	}
	s.record(step)
}
