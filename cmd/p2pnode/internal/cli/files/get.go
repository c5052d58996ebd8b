package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// getOptions are the flags of get. Most are fields of the request, whose Out is the value of -o until getExactly has
// resolved it.
type getOptions struct {
	download.Request
	route env.RouteFlags

	replace, noReplace, delete bool
	seeds                      []string

	several bool   // several tickets are fetched, each under its own name
	dir     string // where a target without -o goes; "" is the current folder
}

// selects reports whether the download is only a part of its content, which earns no receipt.
func (o getOptions) selects() bool { return len(o.Only.Patterns) > 0 }

func getCommand(a *app) *cobra.Command {
	var o getOptions
	cmd := &cobra.Command{
		Use:   "get REF [-o OUT]",
		Short: "Download a file or directory by ticket or CID",
		Long: "Download a file or directory to OUT, by default the last component of REF in the current folder.\n" +
			"REF is a ticket, TICKET/path, a CID, CID/path or /ipns/NAME/path; - reads tickets from standard input.\n\n" +
			"A file replaces the file that -o names, or is written to a device or pipe. A directory is merged\n" +
			"into an existing directory. An OUT that ends in / is a folder, created if needed. -o - prints a file,\n" +
			"or a directory as a tar archive. The command never writes outside OUT, and a file gets its final\n" +
			"name only when it is complete. A name that the file system rejects is changed and reported.\n\n" +
			"Inside a folder, only a file that this sender has delivered, and that is unchanged, is replaced.\n" +
			"Any other moves aside, as NAME.p2pnode-old.EXT, unless you pass --replace. Symbolic links are\n" +
			"created if they stay inside OUT; any other is skipped, with exit code 3.\n\n" +
			"Only the differences from an older version travel. That is the copy at OUT, what this sender has last\n" +
			"delivered beside a new OUT, or the file or folder that --seed names. Your own files at OUT are matched\n" +
			"only in large pieces, and their bytes are served to no peer unless you pass --seed-existing.\n\n" +
			"Files that this sender has delivered to OUT before, and that REF lacks, are named. --delete moves\n" +
			"them to a trash beside OUT, for 7 days, unless you have edited them.\n\n" +
			"With a repo, the content is stored there and copied to OUT. With --in-place it is written once,\n" +
			"to OUT; that is the default without a repo, and where two copies would not fit.\n\n" +
			"Repeating an interrupted command resumes the download, also with a new ticket or a newer version:\n" +
			"the finished blocks are kept for 7 days (see \"p2pnode downloads\").",
		Args:              env.TicketArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeRefs(1, cobra.ShellCompDirectiveNoFileComp),
		Annotations:       env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.replace && o.noReplace:
				return env.Usage("--replace and --no-replace contradict each other: remove one")
			case o.replace:
				o.Existing = extract.Replace
			case o.noReplace:
				o.Existing = extract.Skip
			}
			if _, err := o.Only.Compile(); err != nil {
				return env.Usage("invalid --only: %v", err)
			}
			if o.delete {
				o.Trash = mirror.Trash(download.TrashNotes())
			}

			for _, seed := range o.seeds {
				if _, err := os.Stat(seed); err != nil {
					return env.Usage("--seed: %v: name an older version of the download", err)
				}
				o.Seeds = append(o.Seeds, extract.Seed{Path: seed})
			}

			args = env.JoinTicket(args)
			if isTicket(args[0]) {
				return a.getTickets(cmd.Context(), args[0], o)
			}
			_, err := unixfs.ParsePath(args[0])
			if err != nil && !node.IsName(args[0]) { // reported even without a repo
				return &control.Error{Code: control.CodeUsage, Message: err.Error(),
					Hint: "a REF is a CID, CID/path, /ipns/NAME/path, or a ticket that begins with p2pget"}
			}
			if o.Repo, err = a.Repo(); err != nil {
				return err
			}
			return a.WithOutput(cmd.Context(), func(b *env.Backend) error {
				if err := a.MapPort(cmd.Context(), b, o.route); err != nil {
					return err
				}
				if node.IsName(args[0]) {
					return a.getByName(cmd.Context(), b, args[0], o)
				}
				return a.get(cmd.Context(), b, args[0], refName(args[0]), o)
			})
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.Out, "output", "o", "", "destination: a name, a folder/, or - for standard output")
	f.BoolVar(&o.InPlace, "in-place", false, "write the content only to OUT, without a copy in the repo")
	f.BoolVar(&o.DryRun, "dry-run", false, "list the changes to OUT without making them")
	f.BoolVar(&o.replace, "replace", false, "overwrite your own and edited files in OUT, instead of moving them aside")
	f.BoolVar(&o.noReplace, "no-replace", false, "leave existing files alone, and download only the others")
	f.StringArrayVar(&o.seeds, "seed", nil, "take bytes from the older version at this `path`, whose content the sender may learn; repeatable")
	f.StringArrayVar(&o.Only.Patterns, "only", nil, "download only paths that match a .gitignore-style `pattern`, such as '*.pdf'; repeatable")
	f.BoolVar(&o.delete, "delete", false, "move the files that this sender has delivered to OUT, and that REF lacks, to a trash")
	downloadFlags(f, &o.Flags)
	env.TimeoutFlag(f, &o.Timeout)
	o.route.RegisterPortMapping(f)
	return cmd
}

// downloadFlags declares the flags that get and follow share.
func downloadFlags(f *pflag.FlagSet, o *extract.Flags) {
	f.BoolVar(&o.Symlinks, "symlinks", false, "if REF itself is a symbolic link, create it")
	f.BoolVar(&o.SeedExisting, "seed-existing", false, "also serve the blocks that come from your own files at the destination")
}

// get downloads ref, by default under the given name. If a path in ref is not found, get retries with the spelling that
// its folders have: a typed name can look the same as the sender's, but have other bytes.
func (a *app) get(ctx context.Context, b *env.Backend, ref, name string, o getOptions) error {
	err := a.getExactly(ctx, b, ref, name, o)
	if err == nil {
		return nil
	}
	if e := control.Explain(err); e.Code != control.CodeNotFound || e.Retryable {
		return err
	}

	spelled, differs := download.Respell(ctx, b.Client, control.Ref{Ref: ref, Timeout: o.Timeout})
	if !differs {
		return err
	}
	return a.getExactly(ctx, b, spelled, refName(spelled), o)
}

// getExactly is one attempt of get, which takes the path in ref byte for byte. It writes the content to standard
// output, or to its destination on disk, and prints the result.
func (a *app) getExactly(ctx context.Context, b *env.Backend, ref, name string, o getOptions) error {
	if o.Out == "-" && (o.InPlace || o.DryRun || o.delete) {
		return env.Usage("--in-place, --dry-run and --delete need a file or folder as the destination: remove the flag, or -o -")
	}
	if o.Out == "-" {
		return a.getStream(ctx, b, ref, name, o)
	}

	out, err := outName(ref, name, o)
	if err != nil {
		return err
	}

	q := o.Request
	q.Client = b.Client
	q.Ref = ref
	q.Out = out
	q.Name = path.Base(name)
	q.Named = o.Out != ""
	q.Began = a.Started
	if o.selects() { // as in follow
		q.Only.IgnoreCase = naming.IgnoresCase(outdir.Nearest(out))
		q.Only.Patterns = ignore.Options{Exclude: o.Only.Patterns, Selects: true, IgnoresCase: naming.IgnoresCase}.Rooted(out).Readings()
	}
	q.UserRepo, _ = a.Repo() // a ticket needs none
	q.StartMeter = func() download.Progress { return a.StartMeter("get").For(b) }
	q.Note = a.Note

	done, err := download.Receive(ctx, q)
	if err != nil {
		a.noteEntries(done.Result)
		a.noteDropped(done.Result, o)
		if len(done.Missing) > 0 {
			a.noteCounts(done.Result, o)
			return &control.Error{Code: control.CodeNotFound, Message: err.Error(), Reason: assemble.ReasonLost, Retryable: true,
				Hint: "ask the sender to restore the missing files, or to share the folder again"}
		}
		return err
	}

	if o.Out == "" && filepath.Base(out) != name {
		done.Renamed = slices.Insert(done.Renamed, 0, extract.Renamed{From: name, To: filepath.Base(out)})
	}
	err = a.printGot(done, o)
	if err == nil && !o.DryRun && done.Existing == 0 && !o.selects() {
		confirm(ctx, b, ref) // even with skipped links, since the sender has nothing more to give
	}
	return cmp.Or(err, checkLinks(done.Result))
}

// errLinksSkipped means that a download is finished, but for links that lead outside. Repeating it brings nothing more.
var errLinksSkipped = fmt.Errorf("%w: symbolic links lead outside the destination", env.ErrLeftOut)

func checkLinks(done extract.Result) error {
	if len(done.Outside) > 0 {
		return errLinksSkipped
	}
	return nil
}

// isFinished reports whether a command has got all that its sender has to give.
func isFinished(err error) bool {
	return err == nil || errors.Is(err, errLinksSkipped) || errors.Is(err, env.ErrDiffers)
}

// getStream is get to standard output, which then carries no JSON result.
func (a *app) getStream(ctx context.Context, b *env.Backend, ref, name string, o getOptions) error {
	m := a.StartMeter("get")
	tar, err := download.OpenTar(ctx, b.Client, control.Ref{Ref: ref, Timeout: o.Timeout}, o.Only, m.For(b))
	if err != nil {
		m.End()
		return err
	}

	isFolder := false
	done, err := extract.Stream(a.Stdout, tar, extract.Options{Flags: o.Flags, Name: name, Progress: m}, func() error {
		isFolder = true
		if env.IsTerminal(a.Stdout) {
			return env.Usage("%s is a folder: refusing to write a tar archive to a terminal; pipe the output to tar x, or use -o FOLDER", name)
		}
		return nil
	})
	tar.Close()
	m.End()

	if err != nil {
		return err
	}
	if !o.selects() {
		confirm(ctx, b, ref)
	}
	if isFolder {
		a.noteSkipped(done)
		a.Note("wrote the folder %s as a tar archive: %s, %s", name, env.Count(done.Files, "file"), env.Size(done.Bytes))
	}
	return checkLinks(done)
}

// noteSkipped counts the entries that a get passes over by design.
func (a *app) noteSkipped(done extract.Result) {
	if links := done.Outside; len(links) > 0 {
		named := strings.Join(links[:min(len(links), env.NamesShown)], ", ")
		if more := len(links) - env.NamesShown; more > 0 {
			named += fmt.Sprintf(" and %d more", more)
		}
		a.Warn("skipped %s pointing outside the destination: %s; the sender can send the targets with --dereference",
			env.Count(len(links), "symbolic link"), named)
	}
	if done.Parts > 0 {
		a.Note("skipped %s left by another get", env.Count(done.Parts, "partial file"))
	}
}

// noteEntries reports the entries that a get has skipped, renamed or moved, or could not fetch.
func (a *app) noteEntries(done extract.Result) {
	each := func(names []string, format string) {
		for _, name := range names {
			a.Warn(format, name)
		}
	}
	pairs := func(list []extract.Renamed, format string) {
		for _, r := range list {
			a.Warn(format, r.From, r.To)
		}
	}
	a.noteSkipped(done)
	pairs(done.Renamed, "renamed %s to %s: the file system does not allow that name")
	pairs(done.Moved, "moved your %s to %s: the download needs its name")
	each(done.Unlinked, "skipped %s: the destination does not support symbolic links")
	each(done.Unprotected, "replaced %s, but could not keep its owner, group or extended attributes")
	each(done.LeftOut, "left out %s: its name differs from another only in case or accents, which the file system ignores")
	each(done.Kept, "left out %s: your own version is kept; to get the downloaded one there, move yours and repeat the command")
	pairs(done.Beside, "the downloaded version of %s is %s")
	each(done.Missing, "missing %s: the sender no longer has it")
	if done.Exposed > 0 {
		a.Note("the file system does not support permissions: other users may be able to read %s", env.Count(done.Exposed, "private file"))
	}
}

// noteDropped names the files that the sender's new version lacks.
func (a *app) noteDropped(done extract.Result, o getOptions) {
	if files := done.Trashed; len(files) > 0 {
		a.Note("moved %s that the new version lacks to %s: %s", env.Count(len(files), "file"), done.Trash, env.FirstFew(files))
	}

	advice := "use --delete to move such files to a trash"
	if o.delete && len(done.Missing) > 0 {
		advice = "nothing is deleted while files are missing"
	} else if o.delete {
		advice = "--delete leaves the files that you have edited"
	}
	if files := done.Dropped; len(files) > 0 {
		a.Warn("kept %s that the new version lacks: %s; %s", env.Count(len(files), "file"), env.FirstFew(files), advice)
	}
}

func (a *app) noteCounts(done extract.Result, o getOptions) {
	verb, existing := "wrote", ""
	if o.DryRun {
		verb = "would write"
	}
	if done.Existing > 0 {
		existing = fmt.Sprintf("; %d left alone", done.Existing)
	}
	a.Note("%s %s: %s, %s (%d new, %d replaced, %d unchanged)%s", verb, done.Out, env.Count(done.Files, "file"), env.Size(done.Bytes),
		done.New, done.Replaced, done.Unchanged, existing)
}

// printGot prints the result of a get, and returns ErrLeftOut if entries are missing from it.
func (a *app) printGot(done download.Result, o getOptions) error {
	a.noteEntries(done.Result)
	a.noteDropped(done.Result, o)
	err := a.Result(done, func() error {
		for _, c := range done.Plan {
			if err := a.Println(string(c.Action), c.Path); err != nil {
				return err
			}
		}
		a.noteCounts(done.Result, o)
		return nil
	})
	if err == nil && len(done.LeftOut)+len(done.Kept) > 0 {
		err = env.ErrLeftOut
	}
	return err
}

// refName returns the last component of a reference, which is the default name of its content.
func refName(ref string) string {
	p, err := unixfs.ParsePath(ref)
	if err != nil {
		return ref
	}
	if n := len(p.Segments); n > 0 {
		return p.Segments[n-1]
	}
	return p.Root.String()
}

// outName returns the destination of a get: the value of -o, or else name, adapted to the file system.
func outName(ref, name string, o getOptions) (string, error) {
	if _, err := unixfs.ParsePath(ref); err != nil {
		return "", err
	}
	if o.Out != "" {
		return o.Out, nil
	}
	if err := naming.Check(name); err != nil {
		return "", env.Usage("%q is not a valid file name (%v): choose a destination with -o", name, err)
	}
	return filepath.Join(o.dir, naming.Fit(filepath.Clean(o.dir), name)), nil
}

// getByName is get for a REF that begins with a name. The output is called after the name, not the CID, so that
// a later get updates it.
func (a *app) getByName(ctx context.Context, b *env.Backend, ref string, o getOptions) error {
	r, err := b.ResolveName(ctx, control.Ref{Ref: ref, Timeout: o.Timeout}, node.ResolveOptions{})
	if err != nil {
		return err
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(ref, "ipns://"), "/ipns/"), "/")
	o.Sender = "/ipns/" + name
	return a.get(ctx, b, r.Path, path.Base(path.Clean(ref)), o)
}
