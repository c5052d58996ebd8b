package doc

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// docMembersCommands returns the subcommands of doc for membership.
func docMembersCommands(a *app) []*cobra.Command {
	return []*cobra.Command{docInviteCommand(a), docRoleCommand(a), docRevokeCommand(a), docRecoveryKeyCommand(a), docRecoverCommand(a),
		docReapplyCommand(a)}
}

// membersCommands returns the top-level commands for membership.
func membersCommands(a *app) []*cobra.Command {
	cmd := a.docNew("card", "Print this device's contact card, for an invitation to a private document", cobra.NoArgs,
		func(cmd *cobra.Command, b *env.Backend, _ []string) error {
			c, err := b.Card(cmd.Context())
			if err != nil {
				return err
			}
			return a.Result(c, func() error { return a.Println(c.Card) })
		})
	cmd.Annotations = env.Reads()
	cmd.Long = "Print this device's contact card: its public keys and its person. A manager of a private document\n" +
		"passes it to \"p2pnode doc invite\". The card holds no secret, but it must reach the manager unchanged.\n" +
		"Linking the device to another changes its person, and so its card."
	return []*cobra.Command{cmd}
}

// cardSizeMax is how much of standard input is read for a card or a recovery key, with any text around it.
const cardSizeMax = 64 << 10

func docInviteCommand(a *app) *cobra.Command {
	var o control.InviteOptions
	var route env.RouteFlags
	cmd := a.docAt(env.Writes(), "invite NAME CARD", "Invite a device to a private document by its contact card", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if o.SamePerson && (cmd.Flags().Changed("role") || o.Revive) {
				return env.Usage("--same-person gives the device its person's role, so it cannot be combined with --role or --revive")
			}
			card := strings.Join(args[1:], "") // a mail may have wrapped it
			if card == "-" {
				text, err := io.ReadAll(io.LimitReader(a.Stdin, cardSizeMax))
				if err != nil {
					return fmt.Errorf("read contact card: %w", err)
				}
				card = string(text)
			}
			o.Internet = route.Internet
			return a.docInvite(cmd.Context(), b, args[0], card, o, &route)
		})
	cmd.Long = "Give a device a role in a private document, by the card that \"p2pnode card\" prints there (- reads\n" +
		"standard input). The device need not be online, and can read the whole history. The printed ticket\n" +
		"tells it where the document is: \"p2pnode doc open TICKET\" fetches it from this node, a keeper or\n" +
		"another member. No other device can use that ticket.\n\n" +
		"A card that claims to belong to an existing member is refused, since any device can claim that. Ask\n" +
		"the member, and then add --same-person.\n\n" +
		"A device that was removed with --cut can be invited to read. A higher role restores the edits that\n" +
		"the cut has voided, and so needs --revive."
	cmd.Flags().StringVar(&o.Role, "role", "read", "role to grant: read, write, manage or owner")
	cmd.Flags().BoolVar(&o.SamePerson, "same-person", false, "add a further device of a member, with that member's role (at most manage)")
	cmd.Flags().BoolVar(&o.Revive, "revive", false, "accept that edits which doc revoke --cut has voided become valid again")
	route.Register(cmd.Flags())
	return cmd
}

func (a *app) docInvite(ctx context.Context, b *env.Backend, doc, card string, o control.InviteOptions, route *env.RouteFlags) error {
	if err := route.Apply(ctx, b); err != nil {
		return err
	}
	t, err := b.InviteCard(ctx, doc, card, o)
	if err != nil {
		return err
	}
	if b.Online {
		a.NoteRoute(t.Route, route)
	} else {
		a.Note("the device is invited, but no daemon is running, so the ticket has no address of this node; start p2pnode daemon and repeat this command, or send the device a file from p2pnode doc export")
	}
	return a.Result(t, func() error { return a.Println(t.Ticket) })
}

func docRoleCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Writes(), "role NAME MEMBER ROLE", "Change a person's role in a document: read, write, manage or owner", cobra.ExactArgs(3),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if args[2] == "none" {
				return env.Usage("none is not a role; to remove a member: p2pnode doc revoke NAME MEMBER")
			}
			e, err := b.SetRole(cmd.Context(), args[0], args[1], args[2])
			return a.edited(e, err)
		})
	cmd.Long = "Change the role of a person, on all their devices. MEMBER is the key of the person or of a device, as\n" +
		"\"p2pnode doc writers\" lists it, or a device's contact card or peer ID. Only the named device becomes an\n" +
		"owner; the others become managers. A demotion needs a higher role than the person's, and keeps their work."
	return cmd
}

func revokeFlags(flags *pflag.FlagSet, o *control.RevokeOptions) {
	flags.BoolVar(&o.Device, "device", false, "remove only the named device, not the other devices of its person")
	flags.StringArrayVar(&o.Cut, "cut", nil, "discard what the member did after this `COMMIT` (repeatable)")
}

func docRevokeCommand(a *app) *cobra.Command {
	var o control.RevokeOptions
	cmd := a.docAt(env.Writes(), "revoke NAME MEMBER", "Remove a person from a document, and replace a private one's key", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			r, err := b.Revoke(cmd.Context(), args[0], args[1], o)
			if err != nil {
				return err
			}
			if !b.Online {
				a.Note("no daemon is running; the other members learn of the removal when it starts: p2pnode daemon")
			}
			a.noteMissing(r.Missing)
			return a.Result(r, func() error { return a.printRemoval(r) })
		})
	cmd.Long = "Remove a person from a private document, with all their devices. MEMBER is as in \"p2pnode doc role\".\n" +
		"Only a higher role can remove a member, and only the recovery key an owner. The person keeps what\n" +
		"they have, but cannot read what a member writes after hearing of the removal. Open tickets are cancelled.\n\n" +
		"The person's edits stay if a remaining writer or keeper has accepted them, even one that is away now.\n" +
		"\"p2pnode doc ls\" tells of such late work. The command first fetches what online readers and the person have.\n" +
		"It fetches their attachments for up to 30 seconds, and names those that are still missing.\n" +
		"It prints a line for each removed device, and for each member whom one of them had invited. Those\n" +
		"members stay. --cut discards the edits and invitations after a commit, also of a member removed before.\n\n" +
		"In a public document the command only takes the member's role, and --cut discards only late work."
	revokeFlags(cmd.Flags(), &o)
	return cmd
}

func (a *app) noteMissing(missing []control.Attachment) {
	for _, x := range missing {
		a.Note("attachment %q (%s) is not on this node", x.Name, x.Root)
	}
	if len(missing) > 0 {
		a.Note("a removed device is never asked for attachments; to fetch them from another member or a keeper: p2pnode doc attachments NAME --fetch")
	}
}

func (a *app) printRemoval(r control.Removal) error {
	for _, m := range r.Removed {
		if err := a.Println("removed", m.Author, m.Role); err != nil {
			return err
		}
	}
	keepers := 0
	for _, m := range r.Invited {
		if m.Keeper {
			keepers++
		}
		if err := a.Println("invited", m.Author, m.Role); err != nil {
			return err
		}
	}
	if members := len(r.Invited) - keepers; members > 0 {
		a.Note("a removed device had invited %s, who can still read; to remove one: p2pnode doc revoke NAME MEMBER", env.Count(members, "member"))
	}
	if keepers > 0 {
		a.Note("a removed device had added %s, which can store the content but not read it; to list keepers: p2pnode doc keeper ls NAME", env.Count(keepers, "keeper"))
	}
	return nil
}

// personDigits is how many hex digits of a person's key a list shows. They only group devices; --json has all.
const personDigits = 8

func docWritersCommand(a *app) *cobra.Command {
	var grant, role string
	cmd := a.docAt(env.Reads("grant"), "writers NAME", "List the members of a document, or change a role", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if grant != "" {
				if err := b.Grant(cmd.Context(), args[0], grant, role); err != nil {
					return err
				}
			}
			for m, err := range b.DocMembers(cmd.Context(), args[0]) {
				if err == nil {
					err = a.Item(m, memberFields(m)...)
				}
				if err != nil {
					return err
				}
			}
			a.checkRecoverable(cmd.Context(), b, args[0])
			return a.End()
		})
	cmd.Aliases = []string{"members"}
	cmd.Long = "List the members of a document, each as its public key and role.\n\n" +
		"A private document has one line for each device, with the start of its person's key. People come\n" +
		"first, by descending role, then keepers and the recovery key. --json adds the inviting device."
	cmd.Flags().StringVar(&grant, "grant", "", "assign --role to the author with this public key (hex) before listing")
	cmd.Flags().StringVar(&role, "role", "write", "role for --grant: none, read, write or manage, or owner in a private document")
	return cmd
}

func memberFields(m control.Member) []string {
	fields := []string{m.Author, m.Role}
	if m.Keeper {
		fields[1] = "keeper"
	}
	if m.Person != "" {
		fields = append(fields, "person="+m.Person[:min(len(m.Person), personDigits)])
	}
	if m.Self {
		fields = append(fields, "(this device)")
	}
	return fields
}
