package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

func foldersMoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "move OLD NEW",
		Short: "Continue a remembered folder at another path, with the same ticket",
		Long: "Continue a remembered folder at another path. Its ticket, flags and exclusions stay. Rename the\n" +
			"folder first, or let this command do so if NEW does not exist.",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := filepath.Abs(args[1])
			if err != nil {
				return err
			}
			return a.eachFolder(cmd.Context(), args[:1], func(ctx context.Context, list folders.List, f folders.Folder) error {
				return withFollowHint(a.moveFolder(ctx, list, f, to))
			})
		},
	}
}

// moveFolder gives a remembered folder the path to, so that it continues there as the same share or mirror. The folder
// is paused during the move, and keeps its old entry in the list if that fails.
func (a *app) moveFolder(ctx context.Context, list folders.List, f folders.Folder, to string) error {
	moved := f
	moved.Path = to
	if err := moved.Check(); err != nil {
		return err
	}
	if err := checkTarget(f, to); err != nil {
		return err
	}
	all, err := list.Read()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(other folders.Folder) bool { return other.ID != f.ID && moved.Displaces(other) }) {
		return env.Usage("move %s: %s is remembered too; remove it first with p2pnode folders rm", f.Path, to)
	}

	err = list.Change(ctx, f, func() (folders.Folder, error) {
		if f.Publish != nil {
			return moved, a.movePublished(ctx, list.Repo, f, to)
		}
		moved.Follow = new(*f.Follow)
		return moved, a.moveFollowed(ctx, list.Repo, f.Path, moved)
	})
	if err != nil {
		return err
	}
	a.Note("%s continues at %s", f.Path, to)
	return nil
}

// checkTarget refuses a move while both paths hold files. The user may mean "into", as with mv, and the ticket would
// then give away the wrong folder.
func checkTarget(f folders.Folder, to string) error {
	old, _ := os.Stat(f.Path)
	target, err := os.Stat(to)
	left, _ := os.ReadDir(f.Path)
	switch {
	case err != nil:
		return nil
	case !target.IsDir():
		return env.Usage("move %s: %s is not a folder", f.Path, to)
	case len(left) > 0 && !os.SameFile(old, target):
		return env.Usage("move %s: %s exists too; name a new path, or if that is a copy, rename or remove the old folder first", f.Path, to)
	}
	return nil
}

// arrive renames a folder, unless the user has done so.
func arrive(from, to string) error {
	if _, err := os.Stat(to); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return fmt.Errorf("%w; put the folder there yourself, and repeat the command", err)
	}
	return nil
}

func (a *app) movePublished(ctx context.Context, repo string, f folders.Folder, to string) error {
	if err := a.refusePrivate(filepath.Dir(to)); err != nil {
		return err
	}
	return a.With(ctx, func(b *env.Backend) error {
		o := a.resumeOptions(repo, f)
		o.Client = b.Client
		return live.Move(ctx, o, to, func() error { return arrive(f.Path, to) })
	})
}

// isLinkOfAtomic reports whether the user has renamed the link of an atomic folder, which leads into the folder's own versions.
func isLinkOfAtomic(f folders.Folder) bool {
	_, err := os.Readlink(f.Path)
	return f.Follow.Atomic && err == nil
}

func (a *app) moveFollowed(ctx context.Context, repo, from string, moved folders.Folder) error {
	job, err := a.following(moved.Ref, moved.Path, *moved.Follow)
	if err != nil {
		return err
	}
	if err := checkApart(moved.Path, repo); err != nil {
		return err
	}
	if !job.mirror.Nested && from != moved.Path && !isLinkOfAtomic(moved) {
		if err := a.checkNesting(ctx, moved.Path); err != nil {
			return err
		}
	}
	relocate := arrive
	if moved.Follow.Atomic {
		relocate = mirror.MoveAtomic
	}
	if err := relocate(from, moved.Path); err != nil {
		return err
	}
	job.mirror.Moved = true
	return beginMirror(job, moved.Follow)
}
