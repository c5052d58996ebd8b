package carrier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/reconcile"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// resendMax is how many commits a pull may send to a peer that has them already, because its landmarks are too
	// coarse. Beyond that a survey (set reconciliation, package reconcile) costs less.
	resendMax = 512
)

// needsSurvey reports whether a peer's landmarks are too coarse. The peer has count commits, of which its landmarks
// account for known. The others may be among the missing ones, which would then be sent in vain.
func needsSurvey(count, known uint64, missing int) bool {
	return count > known && min(count-known, uint64(missing)) > resendMax
}

// commitSet returns the commits on disk in the form that a survey compares.
func (d *Doc) commitSet(ctx context.Context) (*reconcile.Set, error) {
	commits, err := stored.Query(ctx, d.stored, func(s *stored.State) []reconcile.Commit {
		commits := make([]reconcile.Commit, 0, s.Core.Len())
		for id, gen := range s.Core.Gens() {
			if s.Blocks.Has(id) {
				commits = append(commits, reconcile.Commit{Gen: gen, ID: id})
			}
		}
		return commits
	})
	if err != nil {
		return nil, err
	}
	return reconcile.NewSet(commits), nil
}

// survey finds out which local commits a peer has, and returns landmarks that cover all of those. It returns none if
// the differences exceed the limits of package reconcile.
func (x Source) survey(ctx context.Context) ([]commit.ID, error) {
	own, err := x.doc.commitSet(ctx)
	if err != nil {
		return nil, err
	}
	x.doc.set.Counts.Surveyed.Add(1)
	survey := reconcile.NewSurvey(own)
	for questions := survey.Questions(); len(questions) > 0; questions = survey.Questions() {
		var answers []reconcile.Answer
		err := retry.Do(ctx, retry.PauseMax, station.IsBusy, func() (err error) { // briefly: the pull holds a slot
			answers, err = x.requestRanges(ctx, questions)
			return err
		})
		if err == nil {
			err = survey.Take(answers)
		}
		switch {
		case errors.Is(err, reconcile.ErrEndless):
			return nil, nil
		case errors.Is(err, reconcile.ErrMalformed), errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrLimit):
			x.doc.set.OnFault(x.from, fault.DocMalformed)
			return nil, err
		case err != nil:
			return nil, err
		}
	}
	return stored.Query(ctx, x.doc.stored, func(s *stored.State) []commit.ID {
		return slices.DeleteFunc(s.Core.Without(survey.Lacks(), wire.LandmarksMax), func(id commit.ID) bool { return !s.Blocks.Has(id) })
	})
}

// requestRanges sends one round of a survey, and returns the peer's answers.
func (x Source) requestRanges(ctx context.Context, ranges []reconcile.Range) ([]reconcile.Answer, error) {
	st, err := x.doc.RequestOK(ctx, x.signer, x.from, wire.Request{Kind: wire.Survey, Ranges: ranges})
	if err != nil {
		return nil, err
	}
	defer st.Release()
	data, err := st.Rest(wire.AnswersSizeMax)
	if err != nil {
		return nil, fmt.Errorf("read reconciliation answers: %w", err)
	}
	x.doc.set.Counts.Bytes.Add(st.BytesRead)
	return wire.DecodeAnswers(data, len(ranges))
}

// AnswerSurvey compares the ranges that a peer asks about with the commits here.
func (d *Doc) AnswerSurvey(ctx context.Context, st *stream.Stream, ranges []reconcile.Range) error {
	if len(ranges) == 0 { // it only asks whether the document is here
		st.Reply(wire.OK)
		return nil
	}
	done, ok := d.station.TrySurvey()
	if !ok {
		st.Reply(wire.Busy)
		return nil
	}
	defer done()
	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()
	set, err := d.commitSet(ctx)
	if err != nil {
		return err
	}
	answer := []byte{byte(wire.OK)}
	for _, q := range ranges {
		answer = wire.AppendAnswer(answer, set.Answer(q))
	}
	_, err = st.Write(answer)
	return err
}
