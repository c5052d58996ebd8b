package files

import (
	"cmp"
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
)

// shareOptions are the flags of share.
type shareOptions struct {
	control.ShareOptions
	contentFlags
	route   env.RouteFlags
	web     webFlags
	copies  copyFlags
	name    string
	bundle  bool
	inPlace bool

	live, once, remember, allowDeletes, resetExcludes bool
}

func shareCommand(a *app) *cobra.Command {
	var o shareOptions
	cmd := &cobra.Command{
		Use:   "share PATH…",
		Short: "Share files or directories and print a ticket",
		Long: "Share files and directories, and print one ticket for each PATH, or one for all with --bundle; -\n" +
			"reads standard input. The receiver runs \"p2pnode get TICKET\". Peers without the ticket cannot\n" +
			"download the content.\n\n" +
			"As in add, .git, .env files, private keys and recovery keys inside a directory are left out.\n" +
			"Programs and files that other users cannot read keep their permissions. Links stay links, and\n" +
			"receivers skip those that lead out of the directory; --dereference sends the targets instead.\n\n" +
			"Each run issues a new ticket, valid until it expires or \"p2pnode shares rm\" withdraws it. A\n" +
			"running daemon serves the share. Without a daemon, this command serves it until Ctrl-C, and the\n" +
			"next daemon or share command serves it again.\n\n" +
			"A share is a snapshot: the repo takes a copy. With --in-place it takes none, and serves the files\n" +
			"from where they are. A file that is then changed or moved is no longer served.\n\n" +
			"With --live the command publishes each change of a folder until Ctrl-C, under a ticket that stays\n" +
			"the same in every run, as do its exclusions. Receivers run \"p2pnode follow TICKET DIR\". The\n" +
			"ticket belongs to the folder's path, and with --name moves to any folder shared under that name.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Expires < 0 {
				return env.Usage("invalid --expires %q: use a positive duration, such as 12h or 7d", o.Expires)
			}
			if o.bundle { // a plain share of ordinary files keeps the CID that add gives; a bundle has none to keep
				o.mode = o.mode || !cmd.Flags().Changed("preserve-mode")
				o.mtime = o.mtime || !cmd.Flags().Changed("preserve-mtime")
			}
			o.copies.given = cmd.Flags().Changed("wait-copies")
			if err := o.copies.check(o); err != nil {
				return err
			}
			o.Internet = o.route.Internet
			if o.live || o.once || o.remember || o.allowDeletes || o.resetExcludes {
				return a.shareLive(cmd.Context(), args, o)
			}
			return a.shareAll(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.Var((*env.DurationFlag)(&o.Expires), "expires", "ticket lifetime, such as 12h, 7d or 2w (default: no expiry)")
	f.BoolVar(&o.bundle, "bundle", false, "issue one ticket for a folder of all PATHs; --preserve-mode and --preserve-mtime then default to true")
	f.BoolVar(&o.Public, "public", false, "advertise the CID and serve it to any peer, as add does")
	f.StringVar(&o.name, "name", "", "name shown to receivers; with --live it keeps the ticket across folders (default: the last component of PATH)")
	f.BoolVar(&o.live, "live", false, "publish each change of a folder under one ticket")
	f.BoolVar(&o.once, "once", false, "with --live: publish one version, and do not watch the folder")
	f.IntVar(&o.copies.count, "wait-copies", 0, "with --live --once: exit when `N` followers have the version on disk, and want that many from now on")
	f.Var((*env.DurationFlag)(&o.copies.timeout), "timeout", "with --wait-copies: fail after this time, such as 30m (default: no limit)")
	f.BoolVar(&o.remember, "remember", false, "with --live: publish one version, record the folder for p2pnode folders run, and exit")
	f.BoolVar(&o.allowDeletes, "allow-deletes", false, "with --live: let the next version delete over half of the files, also in a running share")
	f.BoolVar(&o.resetExcludes, "reset-excludes", false, "with --live: drop the exclusions of earlier runs, and apply only those of this one")
	o.contentFlags.register(f)
	inPlaceFlag(f, &o.inPlace)
	o.route.Register(f)
	o.web.register(f)
	f.BoolVar(&o.web.browser, "browser", false, "add an address to the ticket by which a web page can fetch it, end-to-end encrypted, for two to four weeks")
	return cmd
}

// shareAll shares the paths that the user has named, and serves them if no daemon does.
func (a *app) shareAll(ctx context.Context, args []string, o shareOptions) error {
	paths, excluded, err := a.choose(args, o.ignore)
	if err != nil {
		return err
	}

	incomplete := false
	err = a.Serve(ctx, func(ctx context.Context, b *env.Backend) error {
		if err := o.route.Apply(ctx, b); err != nil {
			return err
		}

		// Without a ticket, these two only check that the flags can be honoured, before the long add.
		if _, err := o.web.link(ctx, b, ""); err != nil {
			return err
		}
		if err := o.web.checkBrowser(ctx, b); err != nil {
			return err
		}
		a.NoteShares(ctx, b, "also serving earlier shares")

		share := func(paths ...string) error {
			left, err := a.share(ctx, b, paths, o)
			incomplete = incomplete || left.Vanished
			excluded = append(excluded, left.Excluded...)
			return err
		}
		var err error
		if o.bundle {
			err = share(withoutRepeats(paths)...)
		} else {
			err = a.Each(ctx, paths, func(path string) error { return share(path) })
			if err == nil && len(paths) > 1 {
				a.Note("issued %s, one per path; use --bundle for a single ticket", env.Count(len(paths), "ticket"))
			}
		}
		if err == nil {
			a.noteExcluded(excluded, o.ignore)
		}
		return err
	})

	if err == nil && incomplete {
		err = env.ErrLeftOut
	}
	return err
}

// share shares one path or a bundle, and prints its ticket.
func (a *app) share(ctx context.Context, b *env.Backend, paths []string, o shareOptions) (left scan.LeftOut, err error) {
	add := addOptions{AddOptions: control.AddOptions{Share: &o.ShareOptions, InPlace: o.inPlace}, contentFlags: o.contentFlags}
	var root control.Item
	if o.bundle {
		add.Name = cmp.Or(o.name, bundleName(paths))
		root, left, err = a.addBundle(ctx, b, paths, add)
	} else {
		add.Name = cmp.Or(o.name, shareName(paths[0]))
		root, left, err = a.add(ctx, b, paths[0], add)
	}
	if err != nil {
		return scan.LeftOut{}, err
	}

	if root.Ticket == "" { // the daemon is an older one
		t, err := b.Ticket(ctx, root.Cid)
		if err != nil {
			return left, err
		}
		root.Ticket = t.Ticket
	}
	root.Name = add.Name
	if err := a.printTicket(ctx, b, &root, &root, o.web); err != nil {
		return left, err
	}

	// The rest is advice on standard error.
	command := root.Ticket
	if env.IsTerminal(a.Stdout) {
		command = "TICKET" // the ticket is already on the screen
	}
	a.Note("to get it on another machine: p2pnode get %s", command)
	a.NoteRoute(root.Route, &o.route)
	if o.inPlace {
		a.Note("shared in place: receivers cannot get a file that you change or move")
	}
	a.noteCopy(ctx, b, root, add.Name, add.AddOptions)
	if !o.Public {
		a.noteExposed(ctx, b, root.Cid)
	}
	return left, nil
}

// shareName returns the default name of a path's content, or "" for standard input.
func shareName(path string) string {
	if at, err := filepath.Abs(path); err == nil && path != "-" {
		return scan.BaseName(at)
	}
	return ""
}

// noteExposed warns if the root of a private ticket is served without one all the same.
func (a *app) noteExposed(ctx context.Context, b *env.Backend, root string) {
	if a.Quiet {
		return
	}
	if s, err := b.FindShare(ctx, root); err == nil && (s.Public || s.Legacy) {
		a.Note("an earlier public or legacy ticket still lets any peer fetch it by its CID; to list the tickets: p2pnode shares ls")
	}
	if pinned, err := b.IsPinned(ctx, root); err == nil && pinned {
		a.Note("the content is also pinned, so any peer can fetch it by its CID; to make it private: p2pnode pin rm %s", root)
	}
}
