package main

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/extract"
	"github.com/p2pnode/p2pnode/unixfs"
)

// getOptions are the flags of get.
type getOptions struct {
	out      string
	symlinks bool
	timeout  time.Duration
	route    routeFlags

	repo    string // the folder of the repo that the blocks go to
	foreign bool   // the target's name is from a ticket
	several bool   // tickets are fetched, each under its own name
	dir     string // where a target without -o goes; "" is the current folder
}

func getCommand(a *app) *cobra.Command {
	var o getOptions
	cmd := &cobra.Command{
		Use:   "get REF [-o OUT]",
		Short: "Download a file or directory by ticket or CID",
		Long: "Download a file or directory to OUT, by default the last component of REF in the current folder.\n" +
			"REF is a ticket, a CID or CID/path; - reads tickets from standard input.\n\n" +
			"A file replaces an existing file, or is written to a device or pipe. A directory is merged into\n" +
			"an existing directory. An OUT that ends in / is a folder, created if needed. -o - prints a file,\n" +
			"or a directory as a tar archive. The command never writes outside OUT, and a file gets its final\n" +
			"name only when it is complete. A name that the file system rejects is changed and reported.\n\n" +
			"Repeating an interrupted command resumes the download: the repo keeps the received blocks for 7\n" +
			"days (see \"p2pnode downloads\"). Files created or changed in OUT in the meantime are kept (exit\n" +
			"code 3).",
		Args: ticketArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args = joinTicket(args); isTicket(args[0]) {
				return a.getTickets(cmd.Context(), args[0], o)
			}
			var err error
			if o.repo, err = a.repo(); err != nil {
				return err
			}
			return a.with(cmd.Context(), func(b *backend) error {
				if err := a.mapPort(cmd.Context(), b, o.route); err != nil {
					return err
				}
				return a.get(cmd.Context(), b, args[0], refName(args[0]), o)
			})
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.out, "output", "o", "", "destination: a name, a folder/, or - for standard output")
	f.BoolVar(&o.symlinks, "symlinks", false, "create symbolic links that stay inside OUT (default: skip all links)")
	timeoutFlag(f, &o.timeout)
	o.route.registerPortMapping(f)
	return cmd
}

// get fetches what ref leads to, which is called name.
func (a *app) get(ctx context.Context, b *backend, ref, name string, o getOptions) error {
	if o.out == "-" {
		return a.getStream(ctx, b, ref, name, o)
	}
	out, err := outName(ref, name, o)
	if err != nil {
		return err
	}
	resume, err := findResumption(o.repo, ref, out, o.out != "")
	if err == nil && o.foreign {
		err = checkGiven(out, resume.here)
	}
	if err != nil {
		return err
	}
	m := a.meter("get")
	defer m.end()
	id, unwatch := watch(ctx, b, m)
	defer unwatch()
	tree, err := b.Get(ctx, control.Ref{Ref: ref, Timeout: o.timeout}, id)
	if err != nil {
		return err
	}
	defer tree.Close()
	m.total.Store(max(0, tree.Data.Size))
	keep := resume.begin(out, o.foreign)
	done, err := extract.To(out, tree, extract.Options{Name: path.Base(name), Symlinks: o.symlinks, Progress: m, Keep: keep})
	unwatch()
	m.end()
	if err == nil && len(done.Kept) == 0 || done.InPlace { // the next run must replace what is half written in place
		resume.finish()
	}
	if err != nil {
		return err
	}
	if o.out == "" && filepath.Base(out) != name {
		done.Renamed = slices.Insert(done.Renamed, 0, extract.Renamed{From: name, To: filepath.Base(out)})
	}
	return a.printGot(done, o)
}

// getStream is get to standard output, which then carries no JSON result.
func (a *app) getStream(ctx context.Context, b *backend, ref, name string, o getOptions) error {
	m := a.meter("get")
	defer m.end()
	id, unwatch := watch(ctx, b, m)
	defer unwatch()
	tree, err := b.Get(ctx, control.Ref{Ref: ref, Timeout: o.timeout}, id)
	if err != nil {
		return err
	}
	defer tree.Close()
	m.total.Store(max(0, tree.Data.Size))
	isTar := false
	done, err := extract.Stream(a.stdout, tree, extract.Options{Name: name, Symlinks: o.symlinks, Progress: m}, func() error {
		if isTar = true; isTerminal(a.stdout) {
			return usage("%s is a folder, and its tar is not for a terminal: pipe it to tar x, or name a folder with -o", name)
		}
		return nil
	})
	unwatch()
	m.end()
	if err == nil && isTar {
		a.noteSkipped(done, o)
		a.note("%s is a folder: wrote its content as a tar, %s, %s", name, count(done.Files, "file"), size(done.Bytes))
	}
	return err
}

// noteSkipped counts the entries that a get passes over by design.
func (a *app) noteSkipped(done extract.Result, o getOptions) {
	switch links := done.Skipped - len(done.Unlinked); {
	case links > 0 && o.symlinks:
		a.note("skipped %s to places outside", count(links, "symbolic link"))
	case links > 0:
		a.note("skipped %s; --symlinks makes those that stay inside", count(links, "symbolic link"))
	}
	if done.Parts > 0 {
		a.note("skipped %s that another get had not finished", count(done.Parts, "file"))
	}
}

// printGot prints the result of a get, and returns errLeftOut if entries are missing from it.
func (a *app) printGot(done extract.Result, o getOptions) error {
	a.noteSkipped(done, o)
	for _, r := range done.Renamed {
		fmt.Fprintf(a.stderr, "p2pnode: renamed %s to %s: the file system cannot hold that name\n", display(r.From), display(r.To))
	}
	for _, name := range done.Unlinked {
		fmt.Fprintf(a.stderr, "p2pnode: skipped %s: symbolic links cannot be made there\n", display(name))
	}
	if done.Exposed > 0 {
		a.note("the file system keeps no permissions: other users may be able to read %s", count(done.Exposed, "private file"))
	}
	for _, name := range done.LeftOut {
		fmt.Fprintf(a.stderr, "p2pnode: left out %s: there is another file of that name but for its case or accents, which %s does not tell apart\n",
			display(name), display(done.Out))
	}
	for _, name := range done.Kept {
		fmt.Fprintf(a.stderr, "p2pnode: left out %s: a different file of that name is there; move it away and repeat the command\n", display(name))
	}
	err := a.result(done, func() error {
		if !a.quiet {
			a.note("wrote %s: %s, %s", display(done.Out), count(done.Files, "file"), size(done.Bytes))
		}
		return nil
	})
	if err == nil && len(done.LeftOut)+len(done.Kept) > 0 {
		err = errLeftOut
	}
	return err
}

// refName is the name that content has in a reference: its last part.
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

// outName is where get writes.
func outName(ref, name string, o getOptions) (string, error) {
	if _, err := unixfs.ParsePath(ref); err != nil {
		return "", err
	}
	if o.out != "" {
		return o.out, nil
	}
	if err := extract.CheckName(name); err != nil {
		return "", usage("%q cannot be a file name (%v): say where to write with -o", name, err)
	}
	return filepath.Join(o.dir, extract.Fit(filepath.Clean(o.dir), name)), nil
}
