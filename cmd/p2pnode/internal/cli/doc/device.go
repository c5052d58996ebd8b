package doc

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// deviceCommands returns the top-level commands for linked devices.
func deviceCommands(a *app) []*cobra.Command {
	return []*cobra.Command{env.Group("device", "Link your devices, so that all have your private documents",
		deviceLinkCommand(a), deviceJoinCommand(a), deviceLsCommand(a), deviceUnlinkCommand(a))}
}

const deviceNameHelp = "name of this device in \"p2pnode device ls\" (default: its current name, or the host name)"

// deviceName returns the name that a device is to have. An empty one keeps the name that it has.
func deviceName(ctx context.Context, b *env.Backend, flag string) string {
	if flag != "" {
		return flag
	}
	for d, err := range b.Devices(ctx) {
		if err == nil && d.Self && d.Name != "" {
			return ""
		}
	}
	host, _ := os.Hostname() // a device needs no name
	return host
}

func deviceLinkCommand(a *app) *cobra.Command {
	var name string
	var route env.RouteFlags
	cmd := &cobra.Command{
		Use:   "link",
		Short: "Print a ticket that links another of your devices",
		Long: "Print a ticket for \"p2pnode device join TICKET\" on another of your devices. From then on each device gets\n" +
			"the other's private documents, present and future ones, with the same role but at most manage. Where\n" +
			"you only read, a manager adds the device with \"p2pnode doc invite --same-person\".\n\n" +
			"The ticket works once, within 15 minutes, and gives its holder all your private documents. Without a\n" +
			"daemon, this command serves until Ctrl-C, under the same conditions as \"p2pnode doc share\".",
		Args:        cobra.NoArgs,
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.issueTicket(cmd.Context(), &route, "link a device", func(ctx context.Context, b *env.Backend) (control.Ticket, error) {
				return b.LinkDevice(ctx, deviceName(ctx, b, name), route.Internet)
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", deviceNameHelp)
	route.Register(cmd.Flags())
	return cmd
}

func deviceJoinCommand(a *app) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "join TICKET",
		Short: "Link this device to another of yours",
		Long: "Redeem a ticket from \"p2pnode device link\" (- reads standard input). Both devices then get each other's\n" +
			"private documents, so use only a ticket that you made yourself. The command waits up to 30 seconds for\n" +
			"the documents; a daemon fetches the rest, and later ones.",
		Args:        env.TicketArgs(cobra.ExactArgs(1)),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			text, err := a.Ticket(env.JoinTicket(args)[0])
			if err != nil {
				return err
			}
			t, err := ticket.ParseDoc(text)
			if err != nil {
				return err
			}
			b, err := a.OpenForDoc(ctx, t)
			if err != nil {
				return err
			}
			return b.Use(func(b *env.Backend) error {
				card, err := b.JoinLink(ctx, text, deviceName(ctx, b, name))
				if err != nil {
					return err
				}
				if b.Node != nil {
					a.Note("linked this device; to keep the documents in sync, start the daemon: p2pnode daemon")
				}
				return a.Result(card, func() error { return a.Println(card.Person) })
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", deviceNameHelp)
	return cmd
}

func deviceLsCommand(a *app) *cobra.Command {
	return a.docAt(env.Reads(), "ls", "List your linked devices: key, name, whether it is this one", cobra.NoArgs,
		func(cmd *cobra.Command, b *env.Backend, _ []string) error {
			for d, err := range b.Devices(cmd.Context()) {
				if err != nil {
					return err
				}
				fields := []string{d.Device}
				if d.Name != "" {
					fields = append(fields, d.Name)
				}
				if d.Self {
					fields = append(fields, "(this device)")
				}
				if err := a.Item(d, fields...); err != nil {
					return err
				}
			}
			return a.End()
		})
}

func deviceUnlinkCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Writes(), "unlink DEVICE", "Unlink a lost or retired device, and remove it from your documents", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			key, err := deviceKey(cmd.Context(), b, args[0])
			if err != nil {
				return err
			}
			u, err := b.UnlinkDevice(cmd.Context(), key)
			if err != nil {
				return err
			}
			a.noteMissing(u.Missing)
			return a.Result(u, func() error { return a.printUnlinked(u, key) })
		})
	cmd.Long = "Unlink a device, given by its name or key. It gets no further documents, and is removed from those in\n" +
		"which this device has a higher role. The others are listed as \"remains\": a manager, an owner or the\n" +
		"recovery key must remove it there. After a theft, check \"p2pnode device ls\" for devices that you do\n" +
		"not know. The command waits for the device's edits as \"p2pnode doc revoke\" does.\n\n" +
		"Unlinking this device itself only makes it leave; it keeps its documents and roles."
	return cmd
}

// deviceKey returns the key of the linked device with a name, or else the argument.
func deviceKey(ctx context.Context, b *env.Backend, arg string) (string, error) {
	var keys []string
	for d, err := range b.Devices(ctx) {
		if err != nil {
			return "", err
		}
		if d.Name == arg && arg != "" {
			keys = append(keys, d.Device)
		}
	}
	switch len(keys) {
	case 0:
		return arg, nil
	case 1:
		return keys[0], nil
	}
	return "", env.Usage("%s have the name %q; use one of their keys: %s", env.Count(len(keys), "device"), arg, strings.Join(keys, ", "))
}

func (a *app) printUnlinked(u control.Unlinked, key string) error {
	for _, doc := range u.Removed {
		if err := a.Println("removed", doc); err != nil {
			return err
		}
	}
	for _, doc := range u.Remains {
		if err := a.Println("remains", doc); err != nil {
			return err
		}
	}
	for _, w := range slices.Compact(slices.Sorted(maps.Values(u.Workspaces))) {
		a.Warn("documents of workspace %s are read-only while the device remains in them; on an owner's device: p2pnode workspace settle WORKSPACE --key-file FILE", w)
	}
	if single := len(u.Remains) - len(u.Workspaces); single > 0 {
		a.Warn("the device, or one that it has added, can still read %s; a higher role removes it: p2pnode doc revoke NAME %s --device; for an owner: p2pnode doc recover NAME --device --key-file FILE",
			env.Count(single, "document"), key)
	}
	return nil
}
