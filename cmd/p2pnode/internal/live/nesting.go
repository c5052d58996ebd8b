package live

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

// A followed folder may be published in turn, which makes a chain. A chain must not become a loop. Since a follow needs
// an existing ticket, the last follow of any loop begins in a folder that is already published, and that follow is
// refused. The publisher checks too, since a follower sees only the shares of its own user's repo.

// searchedMax bounds the entries that a new follower searches for other followers. The folder may be a whole home.
const searchedMax = 100_000

const nestingHint = "sync goes one way: choose another folder, or pass --allow-nested if its files cannot return to their publisher"

func nestingError(format string, args ...any) error {
	return &control.Error{Code: control.CodeAuth, Message: fmt.Sprintf(format, args...), Hint: nestingHint}
}

// checkFollowed implements scan.Watch.CheckFollowed.
func (p *Publisher) checkFollowed(s mirror.Subscription) error {
	switch {
	case p.share.Version == "":
		return nil
	case s.Follows(p.share.Cid):
		return errors.New("the folder is a copy of this share, and would nest without end; move it, or exclude it")
	case s.Began.After(p.share.Created):
		return errors.New("a follow has begun in the published folder, which may make a loop; stop it and delete its " +
			mirror.StateName + ", or restart it with --allow-nested")
	}
	return nil
}

// CheckUnfollowed refuses a new follower's folder that lies in a followed one, or holds one. dir has no links.
func CheckUnfollowed(dir string) (refusal error) {
	check := func(other string) {
		state := filepath.Join(other, mirror.StateName)
		if _, found := mirror.SubscriptionIn(state); found && other != dir {
			refusal = nestingError("follow into %s: another follow writes %s; if that has ended, delete %s", dir, other, state)
		}
	}

	for above := dir; above != filepath.Dir(above); above = filepath.Dir(above) {
		check(filepath.Dir(above))
	}

	searched := 0
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		searched++
		switch {
		case refusal != nil || searched > searchedMax:
			return fs.SkipAll
		case err == nil && d.IsDir() && d.Name() == mirror.StateName:
			check(filepath.Dir(name))
			return fs.SkipDir
		}
		return nil
	})
	return refusal
}

// HasPublished reports whether a publisher has ever run on a repo, without opening it.
func HasPublished(repo string) bool {
	entries, _ := os.ReadDir(repo)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), indexPrefix) })
}

// CheckUnpublished refuses a new follower's folder that a live share publishes, whole or in part. dir has no links.
func CheckUnpublished(ctx context.Context, c *control.Client, dir string) error {
	for s, err := range c.Shares(ctx) {
		if err != nil {
			return nil // the publisher checks too
		}
		published, err := outdir.Resolve(s.Live)
		if err != nil || !filepath.IsAbs(s.Live) {
			continue
		}
		if outdir.Within(published, dir) || (outdir.Within(dir, published) && !excludes(ctx, c, s.Live, published, dir)) {
			return nestingError("follow into %s: share --live publishes %s, so changes would go round in a loop or nest", dir, s.Live)
		}
	}
	return nil
}

// excludes reports whether a live share is known to leave out a folder below its root.
func excludes(ctx context.Context, c *control.Client, live, root, dir string) bool {
	text, _ := c.Exclusions(ctx, live)
	standing, err := ignore.ParseStanding(text)
	if err != nil {
		return false
	}
	rules, err := ignore.Open(root, standing.Extend(ignore.Options{}))
	rel, _ := filepath.Rel(root, dir) // it lies below
	for name := range strings.SplitSeq(rel, string(filepath.Separator)) {
		if err != nil || rules.Excludes(name, true) {
			return err == nil
		}
		rules, err = rules.Enter(name)
	}
	return false
}
