package doc

import (
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func docWatchCommand(a *app) *cobra.Command {
	return a.docAt(env.Reads(), "watch NAME", "Print changes as they happen: path (/ means any), author, whether local", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			var last control.Delta
			locked := 0
			for d, err := range b.WatchDoc(cmd.Context(), args[0]) {
				if err == nil {
					err = a.Item(d, deltaFields(d)...)
				}
				if err != nil {
					return err
				}
				if d.Voided && !last.Voided {
					a.checkRecoverable(cmd.Context(), b, args[0])
				}
				if d.Path == "" && d.Locked != locked {
					a.noteLocked(args[0], d.Locked)
					locked = d.Locked
					if locked == 0 {
						a.Note("the keys have arrived, and %s is complete", args[0])
					}
				}
				last = d
			}
			return a.End()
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

func docChangesCommand(a *app) *cobra.Command {
	var after versionFlag
	var unit string
	cmd := a.docAt(env.Reads(), "changes NAME", "Print the document and then its changes as JSON lines, with their operations", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.DocChanges(cmd.Context(), args[0], string(after), unit), func(c control.Change) error {
				return a.Emit("item", c)
			})
		})
	cmd.Flags().Var(&after, "after", "start after this version, instead of with the whole document")
	cmd.Flags().StringVar(&unit, "unit", "", unitUsage)
	return cmd
}
