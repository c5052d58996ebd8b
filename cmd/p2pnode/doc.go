package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

func docCommand(a *app) *cobra.Command {
	cmd := group("doc", "Create, share and edit collaborative documents (CRDTs)",
		docCreateCommand(a), docOpenCommand(a), docLsCommand(a), docGetCommand(a), docAtCommand(a), docSetCommand(a), docRmCommand(a), docEditCommand(a),
		docWatchCommand(a), docLogCommand(a), docShareCommand(a), docWritersCommand(a),
		docExportCommand(a), docImportCommand(a), docForgetCommand(a), docCompactCommand(a), docForkCommand(a), docRebuildCommand(a))
	cmd.AddCommand(slices.Concat(docMembersCommands(a), docKeeperCommands(a), docAttachCommands(a), docValuesCommands(a))...)
	return cmd
}

// docAt makes a command about one document, whose first argument is its name or ID.
func (a *app) docAt(use, short string, args cobra.PositionalArgs, f func(cmd *cobra.Command, b *backend, args []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: args, RunE: func(cmd *cobra.Command, args []string) error {
		return a.with(cmd.Context(), func(b *backend) error { return f(cmd, b, args) })
	}}
}

// docNew is docAt for a command that adds a document. Like add, it creates the repo if needed.
func (a *app) docNew(use, short string, args cobra.PositionalArgs, f func(cmd *cobra.Command, b *backend, args []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: args, RunE: func(cmd *cobra.Command, args []string) error {
		return a.withMade(cmd.Context(), func(b *backend) error { return f(cmd, b, args) })
	}}
}

// noteRecoverable says how to get back work that a removal has taken out of a document.
func (a *app) noteRecoverable(d control.Doc) {
	a.noteLostWork(d)
	fork := "fork"
	if d.Private {
		fork = "fork --private"
	}
	for _, heads := range d.Recoverable {
		a.note("the removal of a member may have voided edits in %s; to recover the earlier version: p2pnode doc %s %s NEW %s",
			cmp.Or(d.Name, d.ID), fork, d.ID, strings.Join(heads, " "))
	}
}

// noteRemoved says that a document no longer syncs.
func (a *app) noteRemoved(d control.Doc) {
	if d.RemovedBy != "" {
		a.note("this device was removed from %s by %s, and shows the content from before; ask a manager for a new invitation",
			cmp.Or(d.Name, d.ID), d.RemovedBy)
	}
}

// noteLocked says that a document's content is incomplete.
func (a *app) noteLocked(doc string, locked int) {
	if locked > 0 {
		a.note("%s has %s that this device has no key for, so its content is incomplete; members receive the key at their next sync with a writer",
			doc, count(locked, "commit"))
	}
}

// checkRecoverable prints the notes above for a command whose answer lacks the document. It returns the
// number of locked commits. The command reports any error itself.
func (a *app) checkRecoverable(ctx context.Context, b *backend, doc string) (locked int) {
	if a.quiet && !a.json {
		return 0
	}
	d, err := b.OpenDoc(ctx, doc, "", 0)
	if err != nil {
		return 0
	}
	a.noteRecoverable(d)
	a.noteRemoved(d)
	a.noteLocked(doc, d.Locked)
	return d.Locked
}

func docLsCommand(a *app) *cobra.Command {
	cmd := a.docAt("ls [TEXT]", "List documents: ID, commits, name, whether private", cobra.MaximumNArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			for d, err := range b.MatchDocs(cmd.Context(), strings.Join(args, "")) {
				if err != nil {
					return err
				}
				fields := []string{d.ID, strconv.Itoa(d.Commits), d.Name}
				if d.Private {
					fields = append(fields, "(private)")
				}
				if err := a.item(d, fields...); err != nil {
					return err
				}
				if d.Damaged != "" {
					a.note("%s", display(d.Damaged))
				}
				a.noteTicket(d)
				a.noteRemoved(d)
				a.noteRecoverable(d)
			}
			return a.end()
		})
	cmd.Long = "List this node's documents by name: the ID, the number of commits, the name, and \"(private)\" for a\n" +
		"private document. With TEXT, list those whose name contains it or whose ID begins with it."
	return cmd
}

// pathOf is the place that arguments name.
func pathOf(args []string) control.DocPath {
	at := control.DocPath{Doc: args[0]}
	if len(args) > 1 {
		at.Path = args[1]
	}
	return at
}

func docGetCommand(a *app) *cobra.Command {
	var flags readFlags
	cmd := a.docAt("get NAME [/PATH]", "Print a document or a value: text verbatim, other values as JSON with sorted keys", cobra.RangeArgs(1, 2),
		func(cmd *cobra.Command, b *backend, args []string) error {
			if flags != (readFlags{}) {
				return a.printValue(cmd.Context(), b, pathOf(args), flags)
			}
			v, err := b.GetDoc(cmd.Context(), pathOf(args))
			locked := 0
			if e := control.Explain(err); e == nil || e.Code == control.CodeNotFound && e.Hint == "" { // the path may have vanished
				locked = a.checkRecoverable(cmd.Context(), b, args[0])
			}
			if err != nil {
				return err
			}
			return a.value(v, locked)
		})
	flags.addTo(cmd.Flags())
	return cmd
}

// value prints what is in a document: text to the last byte, but on a terminal with a final newline, and anything
// else as JSON.
func (a *app) value(v json.RawMessage, locked int) error {
	return a.result(control.Value{Value: v, Locked: locked}, func() error {
		var text string
		isText := json.Unmarshal(v, &text) == nil && string(v) != "null"
		if !isText {
			text = terminal.Text(string(v)) // a daemon of an earlier release has not
		}
		if (!isText || isTerminal(a.stdout)) && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		_, err := io.WriteString(a.stdout, text)
		return err
	})
}

// edited prints the commit of an edit.
func (a *app) edited(e control.Edited, err error) error {
	if err != nil {
		return err
	}
	a.warnReplaced(e.Replaced)
	return a.result(e, func() error {
		if e.Commit == "" {
			a.note("no changes")
			return nil
		}
		return a.println(e.Commit)
	})
}

func docRmCommand(a *app) *cobra.Command {
	var flags editFlags
	cmd := a.docAt("rm NAME /PATH", "Remove a value; concurrent edits by other authors survive", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *backend, args []string) error {
			if flags.given() {
				return a.editValue(cmd.Context(), b, pathOf(args), flags.base, "delete", nil)
			}
			return a.edited(b.RemoveDoc(cmd.Context(), pathOf(args)))
		})
	flags.addTo(cmd.Flags())
	return cmd
}

func docWatchCommand(a *app) *cobra.Command {
	return a.docAt("watch NAME", "Print changes as they happen: path (/ means any), author, whether local", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			var last control.Delta
			locked := 0
			for d, err := range b.WatchDoc(cmd.Context(), args[0]) {
				if err == nil {
					err = a.item(d, deltaFields(d)...)
				}
				if err != nil {
					return err
				}
				if d.Voided && !last.Voided {
					a.checkRecoverable(cmd.Context(), b, args[0])
				}
				if d.Path == "" && d.Locked != locked {
					a.noteLocked(args[0], d.Locked)
					if locked = d.Locked; locked == 0 {
						a.note("the keys have arrived, and %s is complete", args[0])
					}
				}
				last = d
			}
			return a.end()
		})
}

func deltaFields(d control.Delta) []string {
	fields := []string{d.Path}
	if d.Path == "" {
		fields[0] = "/"
	}
	if d.Author != "" {
		fields = append(fields, d.Author)
	}
	if d.Local {
		fields = append(fields, "local")
	}
	if d.Voided {
		fields = append(fields, "voided")
	}
	return fields
}

func docLogCommand(a *app) *cobra.Command {
	return a.docAt("log NAME", "List commits: generation, author's timestamp, author, size, ID, and the kind if private", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			for e, err := range b.DocLog(cmd.Context(), args[0]) {
				if err != nil {
					return err
				}
				fields := []string{strconv.FormatUint(e.Gen, 10), e.Time.Format(time.RFC3339), e.Author, strconv.Itoa(e.Size), e.ID}
				if e.Kind != "" {
					fields = append(fields, e.Kind)
				}
				if err := a.item(e, fields...); err != nil {
					return err
				}
			}
			a.checkRecoverable(cmd.Context(), b, args[0])
			return a.end()
		})
}
