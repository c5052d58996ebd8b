package files

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

// remember records the folder that prepare completes, and says so.
func (a *app) remember(ctx context.Context, list folders.List, f folders.Folder, prepare func(*folders.Folder) error) error {
	if err := list.Remember(ctx, f, prepare); err != nil {
		return err
	}
	if list.IsRunning(ctx) {
		a.Note("remembered %s, which is running now; to see its state: p2pnode folders ls", f.Path)
	} else {
		a.Note("remembered %s; to keep it in sync: p2pnode folders run", f.Path)
	}
	return a.End()
}

// rememberShare publishes one version, which makes the ticket and records the exclusions.
func (a *app) rememberShare(ctx context.Context, options live.PublishOptions, o shareOptions) error {
	f := folders.Folder{Path: options.Add.Share.Live, PortMapping: o.route.PortMapping}
	f.Publish = &folders.Publish{
		Name:     options.Add.Name,
		Public:   o.Public,
		Internet: o.Internet,
		InPlace:  o.inPlace,
		Mode:     o.mode,
		Mtime:    o.mtime,
		Via:      o.route.Via,
	}
	return a.remember(ctx, folders.List{Repo: options.Repo}, f, func(f *folders.Folder) error {
		standIn := a.StandIn(options.Repo)
		defer standIn.Close()
		c, err := standIn.Connect(ctx, "")
		if err != nil {
			return err
		}
		b := &env.Backend{Client: c, Online: true}
		return a.publishFirst(ctx, b, options, o, func(_ *live.Publisher, v live.Published) error {
			f.Ref = v.Ticket
			return a.printLiveTicket(ctx, b, v, o)
		})
	})
}

// rememberFollow records a followed folder for folders run. It first makes the flags independent of the working folder.
func (a *app) rememberFollow(ctx context.Context, job following, o followOptions) error {
	repo, err := a.Made()
	if err != nil {
		return err
	}
	if err := checkApart(job.dir, repo); err != nil {
		return err
	}

	if o.State != "" {
		if o.State, err = filepath.Abs(o.State); err != nil {
			return err
		}
	}
	if o.Exec != "" {
		if o.WorkDir, err = os.Getwd(); err != nil {
			return err
		}
	}
	o.Only = ignore.Options{Exclude: o.Only}.Rooted(job.dir).Readings()

	f := folders.Folder{Path: job.hook.Dir, Ref: job.ref, PortMapping: o.route.PortMapping, Follow: &o.Follow}
	return a.remember(ctx, folders.List{Repo: repo}, f, func(f *folders.Folder) error { return beginMirror(job, f.Follow) })
}

// checkApart keeps a publisher from writing to the repo, where it could add a command to the list.
func checkApart(dir, repo string) error {
	realDir, dirErr := outdir.Resolve(dir)
	realRepo, repoErr := outdir.Resolve(repo)
	if err := cmp.Or(dirErr, repoErr); err != nil {
		return err
	}
	if outdir.Within(realRepo, realDir) || outdir.Within(realDir, realRepo) {
		return &control.Error{
			Code:    control.CodeAuth,
			Hint:    "choose another folder",
			Message: fmt.Sprintf("follow into %s: its publisher could write to the repo %s", dir, repo),
		}
	}
	return nil
}

// beginMirror makes a followed folder and its state. The runner makes neither, since their disk may be missing.
func beginMirror(job following, flags *folders.Follow) error {
	m, err := mirror.Open(job.dir, job.mirror)
	if err != nil {
		return err
	}
	flags.MountPoint = !flags.Atomic && mount.IsPoint(job.dir)
	return m.Close()
}
