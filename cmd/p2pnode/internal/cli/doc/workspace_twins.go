package doc

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceTwinCommands(a *app) []*cobra.Command {
	twins := a.docAt(env.Reads(), "twins WORKSPACE", "List the documents that await a merge: ID, name", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.WorkspaceTwins(cmd.Context(), args[0]), func(t control.Twin) error {
				return a.Item(t, t.ID, cmp.Or(t.Page.Name, "-"))
			})
		})

	merge := a.docAt(env.Writes(), "merge WORKSPACE NAME", "Merge the documents of one name and print the ID of the result", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			merged, err := b.MergeInWorkspace(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.Result(merged, func() error { return a.printMerged(merged) })
		})
	merge.Long = "Merge the documents that members have created under one name while apart, and print the ID of the result.\n" +
		"A line \"conflict ID PATH\" follows for each value that both have changed; \"p2pnode doc get ID\" shows the other."
	return []*cobra.Command{twins, merge}
}

func (a *app) printMerged(merged control.Merged) error {
	err := a.Println(merged.Page.ID)
	for _, c := range merged.Conflicts {
		path := strconv.Quote("/" + strings.Join(c.Path, "/")) // a key may have any character
		err = cmp.Or(err, a.Println("conflict", c.Twin, path))
	}
	return err
}
