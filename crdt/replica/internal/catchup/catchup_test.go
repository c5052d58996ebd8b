package catchup_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// congested is a leaving member that drops each connection until its line is free.
type congested struct {
	free    time.Time
	answers bool // a dial
}

func (congested) Ask(context.Context) bool              { return true }
func (congested) Leaves() bool                          { return true }
func (congested) KeepAlive(context.Context)             {}
func (congested) Differs(commit.ID) (wire.Digest, bool) { return wire.Digest{}, true }
func (m congested) Dial(context.Context) bool           { return m.answers }

func (m congested) Pull(context.Context, commit.ID) (bool, error) {
	if time.Now().Before(m.free) {
		return false, errors.New("connection closed")
	}
	return true, nil
}

func TestLeaverIsAwaitedWhileItAnswersDials(t *testing.T) {
	for _, c := range []struct {
		busy, most       time.Duration
		answers, arrives bool
	}{
		{busy: 90 * time.Second, most: 2 * time.Minute, answers: true, arrives: true},
		{busy: time.Hour, most: 2 * time.Minute, answers: true},
		{busy: 90 * time.Second, most: 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, doc, up := time.Now(), commit.ID{1}, catchup.New()
			up.Ask(t.Context(), []catchup.Member{congested{began.Add(c.busy), c.answers}})
			err := up.Fetch(t.Context(), []commit.ID{doc})
			if took := time.Since(began); err != nil || up.Lacks(doc) == c.arrives || took > c.most {
				t.Errorf("%+v: the version is missing: %t, after %s: %v", c, up.Lacks(doc), took, err)
			}
		})
	}
}
