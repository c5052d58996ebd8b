package files

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
)

// continueSeries moves the live share that an earlier run has given this --name to the folder of this run. A name that
// a share has only from its folder does not count, or two folders called "data" could reach each other's followers.
func (a *app) continueSeries(ctx context.Context, b *env.Backend, o live.PublishOptions) error {
	name, to := o.Add.Share.Series, o.Add.Share.Live
	here, err := b.FindLive(ctx, to)
	if err != nil || here.Series == name {
		return err
	}
	named, err := liveSharesWhere(ctx, b, func(s control.Share) bool { return s.Series == name })
	switch {
	case err != nil:
		return err
	case len(named) == 0 && here.Series != "":
		a.Warn("%s keeps its ticket, which is named %s; for another ticket, publish from another path", to, here.Series)
		return nil
	case len(named) == 0:
		return nil
	case len(named) > 1:
		return env.Usage("share %s: %d live shares are named %s; withdraw all but one with p2pnode shares rm CID", to, len(named), name)
	}

	from := named[0].Live
	remembered, err := folders.List{Repo: o.Repo}.Read()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(remembered, func(f folders.Folder) bool { return f.Publish != nil && f.Path == from }) {
		return env.Usage("share %s: the name %s is that of the remembered folder %s; choose another name, or use p2pnode folders move", to, name, from)
	}

	t, err := b.Ticket(ctx, named[0].Cid)
	if err != nil {
		return err
	}
	old := a.resumeOptions(o.Repo, folders.Folder{Path: from, Ref: t.Ticket, Publish: new(folders.Publish)})
	old.Client, old.ResetExcludes = b.Client, o.ResetExcludes
	old.Note = func(string, ...any) {} // the publisher of this run names the exclusions
	if err := live.Move(ctx, old, to, func() error { return nil }); err != nil {
		return continueError(name, err)
	}
	a.Note("continuing the share %s, which was last published from %s", name, from)
	return nil
}

// continueError hides live.ErrRunning, which would pass for a publisher of the new folder.
func continueError(name string, err error) error {
	if errors.Is(err, live.ErrRunning) {
		return fmt.Errorf("continue the share %s: %v, or choose another name", name, err)
	}
	return fmt.Errorf("continue the share %s: %w", name, err)
}

func liveSharesWhere(ctx context.Context, b *env.Backend, chosen func(control.Share) bool) (list []control.Share, _ error) {
	for s, err := range b.Shares(ctx) {
		if err != nil {
			return nil, err
		}
		if s.Live != "" && chosen(s) {
			list = append(list, s)
		}
	}
	return list, nil
}
