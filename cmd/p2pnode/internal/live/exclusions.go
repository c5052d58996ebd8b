package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
)

// pathsShown is how many paths an error names.
const pathsShown = 5

var errUnrecorded = errors.New("the repo has no record of them; repeat share --live --remember with all its flags")

// exclusions are the publisher's copy of the exclusions that the node stores with the share.
type exclusions struct {
	*ignore.Standing        // nil until the first Publish
	recorded         string // the node's text; "" if it has none
	copied           string // the text that this run has last saved in the copies
}

// recallExclusions adds the exclusions of the share's earlier runs to the flags.
func (p *Publisher) recallExclusions(ctx context.Context) error {
	var x exclusions
	var err error
	x.recorded, err = p.o.Client.Exclusions(ctx, p.o.Add.Share.Live)

	// Continuing without the recorded exclusions could publish excluded files. Unless Ticket is set, a share may have
	// no record at all; checkUnrecorded guards that case.
	if err != nil && p.share.Version != "" {
		return err
	}
	if p.o.Ticket != "" && x.recorded == "" {
		return fmt.Errorf("read the exclusions of %s: %w", p.share.Live, cmp.Or(err, errUnrecorded))
	}

	x.Standing = new(ignore.Standing)
	if !p.o.ResetExcludes {
		if x.Standing, err = ignore.ParseStanding(x.recorded); err != nil {
			return fmt.Errorf("read the exclusions of %s: %w; upgrade p2pnode, or replace them with --reset-excludes", p.share.Live, err)
		}
		if err := p.recallCopies(x.Standing); err != nil {
			return err
		}
		if err := p.checkRestored(x.Standing); err != nil {
			return err
		}
	}
	if flags := x.Flags(); flags != "" {
		p.o.Note("the share keeps its exclusions: %s; to replace them, use --reset-excludes", flags)
	}

	p.o.Watch.Ignore = x.Extend(p.o.Watch.Ignore)
	p.exclusions = x
	return nil
}

// recordExclusions stores the exclusions that a scan has applied, unless the share is yet to be made.
func (p *Publisher) recordExclusions(ctx context.Context) error {
	x := &p.exclusions
	if p.last == nil {
		return nil
	}

	text := x.Text()
	if text != x.recorded || p.share.Restored {
		if err := p.o.Client.SetExclusions(ctx, p.o.Add.Share.Live, text); err != nil {
			return err
		}
		x.recorded, p.share.Restored = text, false
	}
	if text != x.copied {
		p.saveCopies(text)
		x.copied = text
	}
	return nil
}

// checkUnrecorded guards a share whose exclusions are unknown, because an earlier release has made it. A path that is
// older than the last version and is not in it was probably excluded.
func (p *Publisher) checkUnrecorded(now *scan.Node) error {
	if p.last == nil || p.exclusions.recorded != "" || p.o.ResetExcludes || p.o.Add.Share.Update {
		return nil
	}
	published := p.share.Created
	if info, err := os.Stat(p.indexFile); err == nil {
		published = info.ModTime()
	}
	paths := now.PassedOver(p.last, published)
	if len(paths) == 0 {
		return nil
	}
	return &control.Error{Code: control.CodeAuth,
		Message: fmt.Sprintf("share %s: its exclusions were not recorded, and the last version has left out %s", p.share.Live, firstFew(paths)),
		Hint:    "repeat the earlier --exclude and --gitignore once; to publish those paths, use --reset-excludes"}
}

// noteLookalike implements scan.Watch.OnLookalike. The next version lacks the files, so they are named once.
func (p *Publisher) noteLookalike(name string, last *scan.Node) {
	if paths := slices.Collect(last.Paths(p.treePath(name))); len(paths) > 0 {
		p.warn("no longer sharing %s: an exclusion matches the name in another Unicode form or letter case; "+
			"earlier versions had it, so followers may keep a copy", firstFew(paths))
	}
}

func firstFew(paths []string) string {
	list := strings.Join(paths[:min(len(paths), pathsShown)], ", ")
	if more := len(paths) - pathsShown; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return list
}
