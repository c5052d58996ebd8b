package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

func foldersCommand(a *app) *cobra.Command {
	ls := &cobra.Command{
		Use:         "ls",
		Short:       "Show the state of each remembered folder",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.listFolders(cmd.Context()) },
	}
	each := func(name, short string, change folderChange) *cobra.Command {
		return &cobra.Command{
			Use:         name + " DIR…",
			Short:       short,
			Args:        cobra.MinimumNArgs(1),
			Annotations: env.Writes(),
			RunE:        func(cmd *cobra.Command, args []string) error { return a.eachFolder(cmd.Context(), args, change) },
		}
	}
	return env.Group("folders", "Run the live folders that --remember has recorded", foldersRunCommand(a), ls,
		each("pause", "Stop publishing or following a folder until it is resumed", a.pauseFolder),
		each("resume", "Run a paused or restored folder again", a.resumeFolder),
		each("rm", "Forget a folder; its files and its ticket stay", a.removeFolder),
		foldersMoveCommand(a), foldersRollbackCommand(a))
}

type folderChange func(context.Context, folders.List, folders.Folder) error

// eachFolder changes the remembered folders at some paths.
func (a *app) eachFolder(ctx context.Context, paths []string, change folderChange) error {
	repo, err := a.DialableRepo()
	if err != nil {
		return err
	}
	list := folders.List{Repo: repo}
	err = a.Each(ctx, paths, func(path string) error {
		found, err := list.At(path)
		if errors.Is(err, folders.ErrUnknown) {
			return &control.Error{Code: control.CodeNotFound, Message: ticket.Hide(err.Error()), Hint: "to list their paths: p2pnode folders ls"}
		}
		for _, f := range found {
			if err := change(ctx, list, f); err != nil {
				return err
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.End()
}

func (a *app) pauseFolder(ctx context.Context, list folders.List, f folders.Folder) error {
	f.Paused = true
	if err := list.Put(ctx, f); err != nil {
		return err
	}
	a.Note("paused %s", f.Path)
	return nil
}

func (a *app) resumeFolder(ctx context.Context, list folders.List, f folders.Folder) error {
	f.Paused = false
	if err := list.Put(ctx, f); err != nil {
		return err
	}
	a.Note("resumed %s", f.Path)
	if f.Publish != nil {
		a.warnOfPausedTicket(ctx, f.Path)
	}
	if f.Follow != nil && f.Follow.Exec != "" {
		a.Warn("after each version it runs: %s", f.Follow.Exec)
	}
	return nil
}

func (a *app) removeFolder(ctx context.Context, list folders.List, f folders.Folder) error {
	if err := list.Remove(ctx, f); err != nil {
		return err
	}
	a.Note("forgot %s; its files stay", f.Path)
	if t, err := ticket.Parse(f.Ref); err == nil && f.Publish != nil {
		a.Note("its ticket still gives the last version; to withdraw it: p2pnode shares rm %s", t.Root)
	}
	return nil
}

func (a *app) listFolders(ctx context.Context) error {
	repo, err := a.Repo()
	if err != nil {
		return err
	}
	reports, err := folders.List{Repo: repo}.Reports(ctx)
	if err != nil {
		return err
	}
	for _, r := range reports {
		if a.JSON || a.Quiet {
			err = a.Item(r, r.Path)
		} else {
			err = a.PrintLines(folderLines(r))
		}
		if err != nil {
			return err
		}
	}
	if len(reports) == 0 {
		a.Note("no folder is remembered; add --remember to share --live or to follow")
	} else if slices.ContainsFunc(reports, func(r folders.Report) bool { return r.State == live.Stopped }) {
		a.Note("to start the stopped folders: p2pnode folders run")
	}
	return a.End()
}

// folderLines returns the lines that list one remembered folder: its path, role and state, and then each detail that it
// has.
func folderLines(r folders.Report) []string {
	state := strings.ReplaceAll(string(r.State), "-", " ")
	contact := ""
	if !r.Contact.IsZero() {
		contact = r.Contact.Local().Format(time.DateTime)
	}
	if r.State == live.Held && r.RolledBack != "" {
		state += ": rolled back"
	}
	if r.State == live.Unknown {
		state += ": " + describeSilence(r.Contact)
	}

	lines := []string{fmt.Sprintf("%s (%s): %s", r.Path, r.Role, state)}
	add := func(name, value string) {
		if value != "" {
			lines = append(lines, fmt.Sprintf("  %-9s %s", name, value))
		}
	}

	add("problem", r.Problem)
	add("version", r.Version)
	add("shows", r.RolledBack)
	add("contact", contact)
	for _, at := range r.Held[:min(len(r.Held), env.NamesShown)] {
		add("held", at)
	}
	if more := r.HeldCount - env.NamesShown; more > 0 {
		add("held", fmt.Sprintf("and %d more", more))
	}
	add("kept", r.Kept)
	add("polling", r.Polling)
	add("exec", r.Exec)
	if r.CopiesWanted > 0 {
		add("copies", describeCopies(r.Copies, r.CopiesWanted))
	}
	for _, f := range r.Followers {
		add("follower", describeFollower(f, true))
	}
	return lines
}
