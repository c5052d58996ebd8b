package main

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/extract"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// getOptions are the flags of get.
type getOptions struct {
	out      string
	symlinks bool
	timeout  time.Duration

	repo    string // the folder of the repo that the blocks go to
	foreign bool   // the target's name is from a ticket
}

func getCommand(a *app) *cobra.Command {
	var o getOptions
	cmd := &cobra.Command{
		Use:   "get REF [-o OUT]",
		Short: "Fetch a file or directory, by its CID or a ticket, and write it to disk",
		Long: "Fetch a file or directory and write it to OUT, by default the last part of REF in the current\n" +
			"folder. A file replaces a file, and is written to a device or pipe; a directory is merged into a\n" +
			"directory. Nothing is ever written outside of OUT, and no file has its name before it is whole.\n" +
			"After an interruption the same command goes on: the repo keeps what has arrived for 7 days (see\n" +
			"p2pnode downloads), and files that were put into OUT or changed there meanwhile are kept (exit code 3).",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" || ticket.Is(args[0]) {
				return a.getTicket(cmd.Context(), args[0], o)
			}
			var err error
			if o.repo, err = a.repo(); err != nil {
				return err
			}
			return a.with(cmd.Context(), func(b *backend) error {
				return a.get(cmd.Context(), b, args[0], refName(args[0]), o)
			})
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.out, "output", "o", "", "where to write")
	f.BoolVar(&o.symlinks, "symlinks", false, "make symbolic links that stay inside of OUT (default: skip all)")
	timeoutFlag(f, &o.timeout)
	return cmd
}

// get fetches what ref leads to, which is called name.
func (a *app) get(ctx context.Context, b *backend, ref, name string, o getOptions) error {
	out, err := outName(ref, name, o.out)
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
	return a.printGot(done, o)
}

// printGot prints the result of a get, and returns errLeftOut if entries are missing from it.
func (a *app) printGot(done extract.Result, o getOptions) error {
	switch {
	case done.Skipped > 0 && o.symlinks:
		a.note("skipped %s to places outside", count(done.Skipped, "symbolic link"))
	case done.Skipped > 0:
		a.note("skipped %s; --symlinks makes those that stay inside", count(done.Skipped, "symbolic link"))
	}
	if done.Parts > 0 {
		a.note("skipped %s that another get had not finished", count(done.Parts, "file"))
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
func outName(ref, name, out string) (string, error) {
	if _, err := unixfs.ParsePath(ref); err != nil {
		return "", err
	}
	if out != "" {
		return out, nil
	}
	if err := extract.CheckName(name); err != nil {
		return "", usage("%q cannot be a file name (%v): say where to write with -o", name, err)
	}
	return name, nil
}
