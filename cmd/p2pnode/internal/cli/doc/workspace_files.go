package doc

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func docCopyCommand(a *app) *cobra.Command {
	var card string
	cmd := a.docAt(env.Stores(), "copy NAME NEW", "Copy a document with its attachments into or out of a workspace", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			workspace, name, isPage := strings.Cut(args[1], "/")
			switch hasCard := cmd.Flags().Changed("recovery"); {
			case hasCard && isPage:
				return env.Usage("--recovery does not apply: a document has the recovery key of its workspace")
			case hasCard && card == "":
				return env.Usage("--recovery is empty: pass the card of a recovery key")
			case !isPage:
				return a.created(b.CopyDoc(cmd.Context(), args[0], args[1], card))
			}

			d, err := b.CopyToWorkspace(cmd.Context(), args[0], workspace, name)
			if err != nil {
				return err
			}
			return a.Result(d, func() error { return a.Println(d.ID) })
		})
	cmd.Long = "Copy the values, formats and attachments of a document, but not its history or members, and print the\n" +
		"new ID. If NEW is WORKSPACE/NAME, the copy belongs to that workspace. Otherwise it is a private document\n" +
		"of its own, whose recovery key is printed once. Nothing is copied unless all attachments can be fetched."
	cmd.Flags().StringVar(&card, "recovery", "", "outside a workspace: use the recovery key with this `CARD` instead of a new one")
	return cmd
}

func workspaceExportCommand(a *app) *cobra.Command {
	var partial bool
	cmd := a.docAt(env.Reads(), "export WORKSPACE FOLDER", "Write all documents and attachments as plain files to a new folder", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			exported, err := b.ExportWorkspace(cmd.Context(), args[0], args[1], partial)
			if err != nil {
				return err
			}
			a.Note("exported %s and %s, not encrypted", env.Count(exported.Docs, "document"), env.Count(exported.Attachments, "attachment"))
			return cmp.Or(a.Result(exported, func() error { return a.printMissing(exported.Missing) }), partialExport(exported.Missing))
		})
	cmd.Long = "Write each document as JSON, with formatted texts as Quill deltas, and each attachment as it is. History\n" +
		"and members are not exported. The daemon fetches what this node lacks; if it cannot, nothing is written.\n\n" +
		"With --partial, write what is here, print \"missing ID ATTACHMENT NAME\" for the rest, and then exit with 3."
	cmd.Flags().BoolVar(&partial, "partial", false, "fetch nothing, and list what is missing")
	return cmd
}

func (a *app) printMissing(missing []control.MissingPart) error {
	for _, m := range missing {
		if err := a.Println("missing", m.ID, cmp.Or(m.Attachment, "-"), cmp.Or(m.Name, "-")); err != nil {
			return err
		}
	}
	return nil
}

// partialExport returns the error for an export that lacks something, or nil.
func partialExport(missing []control.MissingPart) error {
	if len(missing) == 0 {
		return nil
	}
	return &control.Error{Code: control.CodePartial, Retryable: true, Message: fmt.Sprintf("the export lacks %s", env.Count(len(missing), "part")),
		Hint: "export again without --partial, while the daemon runs and a member is online"}
}

func workspaceImportCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Stores(), "import WORKSPACE FOLDER", "Add the documents of an exported folder, and print each: ID, name", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			imported, err := b.ImportWorkspace(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			for _, d := range imported.Docs {
				if err := a.Item(d, d.ID, cmp.Or(d.Name, "-")); err != nil {
					return err
				}
			}
			return a.End()
		})
	cmd.Long = "Add the documents and attachments in a folder from \"p2pnode workspace export\". The documents get new IDs,\n" +
		"which replace the old ones in their content. One whose name is taken gets a number, as in \"plan (2)\".\n" +
		"Nothing changes if a file is invalid, or if all names are taken, as in a repeated import."
	return cmd
}
