package doc

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

const privateHelp = "A private document is end-to-end encrypted, only members sync it, and a removal holds. This device\n" +
	"owns it. Its recovery key is printed once: on standard error, even with --quiet, or as recovery_key\n" +
	"with --json. Store the key offline: it reads the document and replaces its owners. --recovery uses\n" +
	"an existing key instead, given by its card (see \"p2pnode doc recovery-key\")."

// privateFlags say whether a new document is private, and under which recovery key.
type privateFlags struct {
	private  bool
	recovery string // a card
}

// register adds the flags. The present value of private is its default.
func (f *privateFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.private, "private", f.private, "encrypt the document, and print its recovery key")
	cmd.Flags().StringVar(&f.recovery, "recovery", "", "for a private document: use the recovery key with this `CARD` instead of a new one")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch given := cmd.Flags().Changed("recovery"); {
		case given && !f.private:
			return env.Usage("--recovery needs --private")
		case given && f.recovery == "": // a script's variable is unset, and it would discard a new key
			return env.Usage("--recovery is empty: pass the card of a recovery key")
		}
		return nil
	}
}

// created prints a new document. A recovery key comes first, so that a closed standard output cannot lose it.
func (a *app) created(d control.PrivateDoc, err error) error {
	if err != nil {
		return err
	}
	if d.RecoveryKey != "" && !a.JSON {
		a.Warn("recovery key of %s: %s", cmp.Or(d.Name, d.ID), d.RecoveryKey)
	}
	if d.RecoveryKey != "" && d.Workspace {
		a.Note("store the recovery key offline: it is shown only once, and anyone who has it can read all documents and replace their owners")
	} else if d.RecoveryKey != "" {
		a.Note("store the recovery key offline: it is shown only once, and anyone who has it can read the document and replace its owners")
	}
	return a.Result(d, func() error { return a.Println(d.ID) })
}

func docCreateCommand(a *app) *cobra.Command {
	f := privateFlags{private: true}
	var public bool
	cmd := a.docNew("create NAME", "Create a private or public document, and print its ID", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			switch {
			case public && (f.recovery != "" || (f.private && cmd.Flags().Changed("private"))):
				return env.Usage("--public excludes --private and --recovery")
			case !public && !f.private:
				return env.Usage("a document that is not private needs --public")
			case !public:
				return a.created(b.CreatePrivateDoc(cmd.Context(), args[0], f.recovery))
			}
			d, err := b.CreatePublicDoc(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			a.Note("any peer that learns this document's ID can read it, even after a removal")
			return a.Result(d, func() error { return a.Println(d.ID) })
		})
	cmd.Long = "Create a document and print its ID. It is private unless you add --public.\n\n" + privateHelp + "\n\n" +
		"A public document is not encrypted. Any peer that learns its ID can read it, even after a removal."
	f.register(cmd)
	cmd.Flags().BoolVar(&public, "public", false, "do not encrypt the document: any peer with its ID reads it")
	return cmd
}

func docForkCommand(a *app) *cobra.Command {
	var f privateFlags
	cmd := a.docAt(env.Writes(), "fork NAME NEW [HEAD…]", "Copy a document, or an earlier version of it, without its history", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			ctx, from, name, heads := cmd.Context(), args[0], args[1], args[2:]
			var d control.PrivateDoc
			var err error
			if f.private {
				d, err = b.ForkPrivateDoc(ctx, from, name, f.recovery, heads...)
			} else {
				d.Doc, err = b.ForkDoc(ctx, from, name, heads...)
			}
			if err := a.created(d, err); err != nil {
				return err
			}
			a.checkRecoverable(ctx, b, from) // the user may have meant a saved version
			if len(a.NameMissing(ctx, b, "the fork", d.ID)) > 0 {
				return &control.Error{Code: control.CodePartial, Message: "fork " + from + ": some attachments could not be fetched",
					Hint: "keep the original until this works, with the daemon and a member or keeper online: p2pnode doc attachments " + d.ID + " --fetch"}
			}
			return nil
		})
	cmd.Long = "Create a document from the content of another and print its ID. With HEAD commits, the copy\n" +
		"starts from that version. The copy has no history, and this node is its only member. The daemon first\n" +
		"fetches the attachments that this node lacks. If one stays missing, it is named, and the exit code is 3.\n\n" + privateHelp + "\n\n" +
		"The copy is private only with --private, which a private document needs. That makes a public\n" +
		"document private, or changes a recovery key.\n\n" +
		"A fork also recovers edits that a removed manager has voided: \"p2pnode doc ls\" prints the\n" +
		"command, with the heads of the saved version."
	f.register(cmd)
	return cmd
}
