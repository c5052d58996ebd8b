package doc

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// refuseKeyArgs fails if a recovery key is on the command line, where other users and the shell's history see it.
// Other errors would quote it.
func refuseKeyArgs(args ...string) error {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(strings.ToLower(arg), "p2precovery") && len(arg) > 40 }) {
		return env.Usage("a recovery key must not be an argument, which other users and the shell's history can see; put it in a file, or use - for standard input")
	}
	return nil
}

// readRecoveryKey reads a key from a file or, for -, from standard input.
func (a *app) readRecoveryKey(path string) (replica.RecoveryKey, error) {
	in := a.Stdin
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return replica.RecoveryKey{}, fmt.Errorf("read recovery key: %w", err)
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), cardSizeMax))
	if err != nil {
		return replica.RecoveryKey{}, fmt.Errorf("read recovery key: %w", err)
	}
	return replica.ParseRecoveryKey(string(text))
}

func docRecoveryKeyCommand(a *app) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "recovery-key",
		Short: "Generate a recovery key for private documents, or print the card of one",
		Long: "Generate a recovery key and print it. No node stores it: keep it offline. It reads each document that\n" +
			"names it, and replaces lost or stolen owners: see \"p2pnode doc recover\".\n\n" +
			"With --card, print the public card of an existing key instead. One key serves many documents if each is\n" +
			"made with \"p2pnode doc create --recovery CARD\".",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := refuseKeyArgs(append(args, file)...); err != nil {
				return err
			}
			return cobra.NoArgs(cmd, args)
		},
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out struct {
				Key  string `json:"recovery_key,omitempty"`
				Card string `json:"card"`
			}
			if cmd.Flags().Changed("card") {
				key, err := a.readRecoveryKey(file)
				if err != nil {
					return err
				}
				out.Card = key.Card().String()
				return a.Result(out, func() error { return a.Println(out.Card) })
			}
			key := replica.NewRecoveryKey()
			out.Key, out.Card = key.String(), key.Card().String()
			return a.Result(out, func() error {
				a.Note("store this key offline; to use it: p2pnode doc create NAME --recovery %s", out.Card)
				return a.Println(out.Key)
			})
		},
	}
	cmd.Flags().StringVar(&file, "card", "", "print the card of the key in this `FILE` (- for standard input)")
	return cmd
}

func docRecoverCommand(a *app) *cobra.Command {
	var o control.RecoverOptions
	var file string
	cmd := &cobra.Command{
		Use:   "recover [DOC] --key-file FILE",
		Short: "Replace the lost or stolen owner of a private document, with its recovery key",
		Long: "Make this device an owner of a private document, remove the lost owner with all their devices, and\n" +
			"replace the document's key. This device may be new: the recovery key fetches the document from the\n" +
			"member or keeper at --from. DOC is the document's ID, any old ticket of it, or the name of a copy that\n" +
			"is here, as after \"p2pnode doc import\". Without DOC, the command only lists the IDs of the documents\n" +
			"at --from that have this key.\n\n" +
			"The command first catches up with the members and keepers that answer, also without a daemon. Absent\n" +
			"ones bring the lost device's edits when they return. For its removals and invitations, see\n" +
			"\"p2pnode doc reapply\". This device needs a key of its own, so restore a backup without --key.\n\n" +
			"For a stolen device, --cut voids its edits, invitations and removals after a commit. To find that\n" +
			"commit, recover first, read \"p2pnode doc log\", and repeat the command with --lost and --cut.",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := refuseKeyArgs(append(args, file)...); err != nil {
				return err
			}
			return env.TicketArgs(cobra.MaximumNArgs(1))(cmd, args)
		},
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if file == "" {
				return env.Usage("name the file with the recovery key: --key-file FILE, or - for standard input")
			}
			if len(args) == 0 && len(o.From) != 1 {
				return env.Usage("name the document, or list the key's documents at one member or keeper with --from MULTIADDR")
			}
			key, err := a.readRecoveryKey(file)
			if err != nil {
				return err
			}
			return a.docRecover(cmd.Context(), strings.Join(env.JoinTicket(args), ""), key.String(), o)
		},
	}
	cmd.Flags().StringVar(&file, "key-file", "", "read the recovery key from this `FILE` (- for standard input)")
	cmd.Flags().StringArrayVar(&o.From, "from", nil, "`MULTIADDR` of a member or keeper that has the document (repeatable)")
	cmd.Flags().StringVar(&o.Name, "name", "", "local name for a document that is new here")
	cmd.Flags().StringVar(&o.Lost, "lost", "", "`MEMBER` to remove (default: the only owner)")
	revokeFlags(cmd.Flags(), &o.RevokeOptions)
	return cmd
}

func (a *app) docRecover(ctx context.Context, doc, key string, o control.RecoverOptions) error {
	run := func(b *env.Backend) error {
		if doc == "" {
			return a.listRecoverable(ctx, b, key, o.From[0])
		}
		r, err := b.RecoverDoc(ctx, doc, key, o)
		if err != nil {
			return err
		}
		a.noteRecovery(r)
		if b.Node != nil {
			a.Note("to tell all members and keep the document in sync, start the daemon: p2pnode daemon")
		}
		return a.Result(r, func() error { return a.printRemoval(r.Removal) })
	}

	// Without a ticket or --from, the document must already be in the repo. Going online is then only a chance to catch
	// up with the members, so the recovery continues offline if that fails.
	t, notTicket := ticket.ParseDoc(doc)
	here := notTicket != nil && len(o.From) == 0
	if _, err := a.DialableRepo(); err != nil && here {
		return err // a new repo would lack the document
	}
	b, err := a.OpenForDoc(ctx, t)
	if err != nil && here {
		a.Note("cannot go online to ask the members: %v", err)
		return a.With(ctx, run)
	}
	if err != nil {
		return err
	}
	return b.Use(run)
}

func (a *app) listRecoverable(ctx context.Context, b *env.Backend, key, from string) error {
	r, err := b.ListRecoverable(ctx, key, from)
	if err != nil {
		return err
	}
	return a.Result(r, func() error {
		for _, id := range r.Docs {
			if err := a.Println(id); err != nil {
				return err
			}
		}
		a.Note("the peer has %s with this key; to recover one, repeat the command with its ID", env.Count(len(r.Docs), "document"))
		return nil
	})
}

// noteRecovery tells the user the outcome of doc recover: which work it may have voided, and where the lost device
// still has access.
func (a *app) noteRecovery(r control.Recovery) {
	a.Note("this device now owns %s", r.Doc.ID)
	silent := env.Count(len(r.Unreached), "other device") + " did not answer"
	if r.Reached == 0 {
		silent = "no member or keeper answered"
	}
	switch {
	case len(r.Removed) == 0:
		a.Note("nobody was removed; a lost device that has this device's key still reads the document")
	case r.Reached == 0 || len(r.Unreached) > 0:
		a.Note("%s, so this copy may lack the lost device's last work, and members whom it had removed may read again; "+
			"its edits return with the members and keepers that have them; if a removal turns up, make it again: p2pnode doc reapply %s", silent, r.Doc.ID)
	}
	for _, device := range r.Unlinked {
		a.Note("unlinked the lost device %s", device)
	}
	for _, doc := range r.Remains {
		a.Note("the lost device is still a member of %s; recover that document too, or ask one of its managers", doc)
	}
	a.noteLostWork(r.Doc)
	a.noteLocked(r.Doc.ID, r.Doc.Locked)
}

// noteLostWork says how to get back the work of a lost device.
func (a *app) noteLostWork(d control.Doc) {
	w := d.LostWork
	if w == nil {
		return
	}
	if w.Edits+len(w.Removed) > 0 {
		a.Note("a recovery has voided %s and %s by the lost device in %s; unless a thief made them, apply them again: p2pnode doc reapply %s",
			env.Count(w.Edits, "edit"), env.Count(len(w.Removed), "removal"), cmp.Or(d.Name, d.ID), d.ID)
	}
	a.noteLostInvitations(d.ID, *w)
}

func (a *app) noteLostInvitations(doc string, w control.LostWork) {
	for i, m := range w.Invited {
		remedy := fmt.Sprintf("invite %s %s --role %s", doc, w.Cards[i], m.Role)
		if m.Keeper {
			remedy = fmt.Sprintf("keeper add %s MULTIADDR", doc)
		}
		a.Note("a recovery has voided the lost device's invitation of %s; if you know that device: p2pnode doc %s", m.Author, remedy)
	}
}

func docReapplyCommand(a *app) *cobra.Command {
	var file string
	args := func(cmd *cobra.Command, args []string) error {
		return cmp.Or(refuseKeyArgs(append(args, file)...), cobra.ExactArgs(1)(cmd, args))
	}
	cmd := a.docAt(env.Writes(), "reapply NAME", "Apply the edits and removals again that a recovery has voided", args,
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			var text string
			if file != "" {
				key, err := a.readRecoveryKey(file)
				if err != nil {
					return err
				}
				text = key.String()
			}
			w, err := b.ReapplyDoc(cmd.Context(), args[0], text)
			if err != nil {
				return err
			}
			a.Note("applied %s and %s again", env.Count(w.Edits, "edit"), env.Count(len(w.Removed), "removal"))
			a.noteLostInvitations(args[0], w)
			if !b.Online {
				a.Note("no daemon is running, so no member was asked or told; start it: p2pnode daemon")
			}
			return a.Result(w, func() error { return a.printRemoval(control.Removal{Removed: w.Removed}) })
		})
	cmd.Long = "A recovery voids the work of the lost device that it has not seen. Its edits are repeated unasked. With\n" +
		"this command an owner makes its removals again, and repeats the edits that were void before an upgrade.\n" +
		"--key-file opens edits whose key no writer has. The lost device stays removed, and its invitations are only\n" +
		"listed. A workspace stands for all its documents.\n\n" +
		"After a theft, first find your own last commit in \"p2pnode doc log\", by its author and time. To reject\n" +
		"the lost device's later work, repeat \"p2pnode doc recover\" with --lost DEVICE and --cut COMMIT."
	cmd.Flags().StringVar(&file, "key-file", "", "open work that only keepers or readers had with the recovery key in this `FILE` (- for standard input)")
	return cmd
}
