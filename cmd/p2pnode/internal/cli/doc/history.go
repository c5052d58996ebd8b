package doc

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

func docAtCommand(a *app) *cobra.Command {
	return a.docAt(env.Reads(), "at NAME HEAD… [/PATH]", "Print an earlier version of a document, given its head commits", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			at, heads := control.DocPath{Doc: args[0]}, args[1:]
			if last := len(heads) - 1; strings.HasPrefix(heads[last], "/") {
				at.Path, heads = heads[last], heads[:last]
			}
			v, err := b.DocAt(cmd.Context(), at, heads...)
			if err != nil {
				return err
			}
			return a.value(v, 0)
		})
}

func docExportCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Reads(), "export NAME FILE", "Export a document and its history as a CAR file; - is standard output", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if args[1] == "-" && env.IsTerminal(a.Stdout) {
				return env.Usage("refusing to write an archive to a terminal: redirect the output to a file")
			}
			err := a.exportDoc(cmd.Context(), b, args[0], args[1])
			if env.IsWritten(err) {
				a.NameMissing(cmd.Context(), b, "the export", args[0])
				a.noteIndexOnly(cmd.Context(), b, args[0])
			}
			if err != nil || args[1] == "-" {
				return err
			}
			return a.End()
		})
	cmd.Long = "Write a document, its history and its attachments as one CAR file; - is standard output. The daemon first\n" +
		"fetches the attachments that this node lacks. If one stays missing, it is named, and the exit code is 3."
	return cmd
}

// noteIndexOnly tells a user who has exported a workspace that its documents are not in the file.
func (a *app) noteIndexOnly(ctx context.Context, b *env.Backend, doc string) {
	if d, err := b.OpenDoc(ctx, doc, "", 0); err == nil && d.Workspace {
		a.Note("the file has only the list and the members of %s; to save its documents, use p2pnode backup or p2pnode workspace export", env.Display(doc))
	}
}

// exportDoc writes an archive to the file called name, or for "-" to standard output.
func (a *app) exportDoc(ctx context.Context, b *env.Backend, doc, name string) error {
	d, err := b.ExportDoc(ctx, doc)
	if err != nil {
		return err
	}
	defer d.Close()
	if name == "-" {
		return env.CopyTo(a.Stdout, d)
	}

	f, err := outfile.Create(name, outfile.Options{})
	if err != nil {
		return err
	}
	defer f.Close()
	verdict := env.CopyTo(f, d)
	if !env.IsWritten(verdict) {
		return verdict
	}
	return cmp.Or(f.Commit(), verdict)
}

const (
	forgetForceUsage = "give up the edits and attachments that only this node has"
	forgetHelp       = "If there are other members or keepers, the command fails unless one of them is known to have this\n" +
		"node's edits and attachments."
)

func docForgetCommand(a *app) *cobra.Command {
	var force bool
	cmd := a.docAt(env.Writes(), "forget NAME", "Remove a document from this node", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			forget := b.ForgetDoc
			if force {
				forget = b.ForceForgetDoc
			}
			err := forget(cmd.Context(), args[0])
			if e := control.Explain(err); e == nil || e.Code != control.CodeFull {
				return err
			}

			// The disk may have room to remove the document, but not to rewrite the tables that held it.
			_, readErr := b.ReadDoc(cmd.Context(), control.DocPath{Doc: args[0]}, control.ReadOptions{})
			if e := control.Explain(readErr); e == nil || e.Code != control.CodeNotFound {
				return err
			}
			a.Warn("the document is forgotten, but the disk is too full to erase its bytes; the next start with more free space does that")
			return nil
		})
	cmd.Long = "Remove a document from this node, and erase it from the repo's files.\n\n" + forgetHelp
	cmd.Flags().BoolVar(&force, "force", false, forgetForceUsage)
	return cmd
}

func docRebuildCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Writes(), "rebuild NAME", "Rebuild a damaged document from its commits", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			d, err := b.RebuildDoc(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.Result(d, func() error { return a.Println(d.ID) })
		})
	cmd.Long = "Recompute a document from its commits on disk and print its ID. Some operations fail on a\n" +
		"damaged document; \"p2pnode doc ls\" reports the damaged ones. A rebuild loses no data, because\n" +
		"the commits are the source of truth."
	return cmd
}

func docCompactCommand(a *app) *cobra.Command {
	var now bool
	cmd := a.docAt(env.Writes(), "compact NAME", "Discard old history, as far as all writers have agreed", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			compact := b.CompactDoc
			if now {
				compact = b.CompactDocNow
			}
			c, err := compact(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if c.Reason != "" {
				a.Note("no history was discarded: %s", c.Reason)
			}
			a.checkRecoverable(cmd.Context(), b, args[0])
			if n := len(c.Awaited); n > 0 {
				action := "edit or compact"
				if c.Private {
					action = "sync"
				}
				a.Note("waiting for %s to %s the document: %s", env.Count(n, "more writer"), action, strings.Join(c.Awaited, " "))
			}
			return a.Result(c, func() error { return a.Println(strconv.Itoa(c.Forgotten), cmp.Or(c.Horizon, "-")) })
		})
	cmd.Long = "Discard this node's copy of a document's history before the horizon, the oldest commit to keep.\n" +
		"The document's creator proposes a horizon by running this command. Each writer accepts it by\n" +
		"running the command or by making any edit. Once all writers have accepted, every member can\n" +
		"discard the history.\n\n" +
		"The output is the number of discarded commits and the horizon. If no commit was discarded,\n" +
		"standard error gives the reason. A manager appointed later cannot propose a horizon;\n" +
		"\"p2pnode doc fork\" makes a copy without the history.\n\n" +
		"In a private document any manager proposes a horizon, and each writer's node accepts it when it\n" +
		"syncs. Run the command again 30 days later to discard the history. Until then, edits from an old\n" +
		"backup can still be merged, and the recovery key can undo what a stolen device did."
	cmd.Flags().BoolVar(&now, "now", false, "discard a private document's history without waiting 30 days")
	return cmd
}

func docImportCommand(a *app) *cobra.Command {
	cmd := a.docNew("import FILE [NAME]", "Import an exported document and print its ID", cobra.RangeArgs(1, 2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			in, name := a.Stdin, ""
			if len(args) > 1 {
				name = args[1]
			}
			if args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return err
				}
				defer f.Close()
				in = f
			}
			d, err := b.ImportDoc(cmd.Context(), in, name)
			if err != nil {
				return err
			}
			a.noteRecoverable(d)
			a.noteLocked(cmp.Or(d.Name, d.ID), d.Locked)
			return a.Result(d, func() error { return a.Println(d.ID) })
		})
	cmd.Long = "Import an archive written by \"p2pnode doc export\" and print the document's ID; - reads standard\n" +
		"input. If the document already exists, the missing commits are merged into it. A damaged or\n" +
		"incomplete history is rejected. The attachments are stored afterwards: if one is damaged, the\n" +
		"command fails, but the document stays."
	cmd.Annotations = env.Stores()
	return cmd
}

func docLogCommand(a *app) *cobra.Command {
	return a.docAt(env.Reads(), "log NAME", "List commits: generation, author's timestamp, author, size, ID, and the kind if private", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			for e, err := range b.DocLog(cmd.Context(), args[0]) {
				if err != nil {
					return err
				}
				fields := []string{strconv.FormatUint(e.Gen, 10), e.Time.Format(time.RFC3339), e.Author, strconv.Itoa(e.Size), e.ID}
				if e.Kind != "" {
					fields = append(fields, e.Kind)
				}
				if err := a.Item(e, fields...); err != nil {
					return err
				}
			}
			a.checkRecoverable(cmd.Context(), b, args[0])
			return a.End()
		})
}
