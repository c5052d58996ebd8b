package files

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

func pinCommand(a *app) *cobra.Command {
	return env.Group("pin", "Protect content from garbage collection", pinAddCommand(a), pinUpdateCommand(a), pinLsCommand(a), pinRmCommand(a))
}

func pinAddCommand(a *app) *cobra.Command {
	var (
		name        string
		follow      bool
		withPrivate bool
		timeout     time.Duration
	)
	cmd := &cobra.Command{
		Use:   "add REF…",
		Short: "Fetch content recursively and pin it",
		Long: "Fetch all blocks of REF and pin them. Repeating an interrupted command fetches only the\n" +
			"remainder: the repo keeps the received blocks for 7 days (see \"p2pnode downloads\").\n\n" +
			"Private content, such as a share or what came by ticket, stays private. Any other pin is public,\n" +
			"and fails at a link to private content unless a peer sends those bytes in public.\n" +
			"--with-private publishes in both cases. REF may be a ticket; a live one gives a pin of its newest\n" +
			"version, which stays at that version.\n\n" +
			"With --follow, REF is /ipns/NAME or a live ticket, and the daemon moves the pin to each new\n" +
			"version. The content of a ticket stays private. A version that does not fit is not fetched:\n" +
			"the pin waits for room, and \"p2pnode pin ls\" shows it as behind.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Stores(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			if follow && withPrivate {
				return env.Usage("use either --follow or --with-private: a later version could link to any private content")
			}
			err := a.Each(ctx, args, func(ref string) error {
				return a.pin(func(progress func(control.Progress)) (control.Pin, error) {
					if follow {
						return b.PinNewest(ctx, control.Ref{Ref: ref, Timeout: timeout}, name, progress)
					}
					content, err := a.contentOf(ctx, b, ref)
					if err != nil {
						return control.Pin{}, err
					}
					if withPrivate {
						return b.PinWithPrivate(ctx, control.Ref{Ref: content, Timeout: timeout}, name, progress)
					}
					return b.Pin(ctx, control.Ref{Ref: content, Timeout: timeout}, name, progress)
				})
			})
			if err != nil {
				return err
			}
			return a.End()
		}),
	}
	cmd.Flags().StringVar(&name, "name", "", "name of the pin (default: an existing pin keeps its name)")
	cmd.Flags().BoolVar(&follow, "follow", false, "keep the pin at the newest version of a name or live ticket")
	cmd.Flags().BoolVar(&withPrivate, "with-private", false, "publish all private content that REF is or links to")
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// contentOf opens a ticket, and returns the path that it stands for now. Any other reference stays as it is.
func (a *app) contentOf(ctx context.Context, b *env.Backend, ref string) (string, error) {
	if !isTicket(ref) {
		return ref, nil
	}
	text, err := a.Ticket(ref)
	if err != nil {
		return "", err
	}
	t, below, err := env.ParseTicket(text)
	if err != nil {
		return "", err
	}
	s, err := b.OpenTicket(ctx, t.String())
	return env.Narrow(s, below).Cid, err
}

func pinUpdateCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:         "update CID REF",
		Short:       "Replace a pin with a new version, fetching only the differences",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Stores(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			err := a.pin(func(progress func(control.Progress)) (control.Pin, error) {
				content, err := a.contentOf(ctx, b, args[1])
				if err != nil {
					return control.Pin{}, err
				}
				return b.UpdatePin(ctx, args[0], control.Ref{Ref: content, Timeout: timeout}, progress)
			})
			if err != nil {
				return err
			}
			return a.End()
		}),
	}
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// pin runs do with a progress display, and prints the resulting pin.
func (a *app) pin(do func(progress func(control.Progress)) (control.Pin, error)) error {
	m := a.StartMeter("pin")
	defer m.End()
	p, err := do(func(p control.Progress) {
		m.Set(p)
		if a.JSON {
			_ = a.Emit("progress", p) // printing the item reports a broken output
		}
	})
	m.End()
	if err != nil {
		return err
	}
	if p.Private {
		a.Note("pinned as private content; to publish it: p2pnode pin add --with-private %s", p.Cid)
	}
	return a.Item(p, p.Cid)
}

// listPin is PrintPin, followed by the place of an in-place pin, by "direct" or "private", or by the name that it follows.
func (a *app) listPin(ctx context.Context, b *env.Backend, p control.Pin) error {
	if !p.Behind.IsZero() && !a.Quiet {
		return a.Item(p, p.Cid, p.Name, "follows "+p.Follows, env.DescribeLag(p))
	}
	if p.Follows != "" && !a.Quiet {
		return a.Item(p, p.Cid, p.Name, "follows "+p.Follows)
	}
	if p.Direct && !a.Quiet {
		return a.Item(p, p.Cid, p.Name, "direct")
	}
	if p.Private && !p.InPlace && !a.Quiet {
		return a.Item(p, p.Cid, p.Name, "private")
	}
	files, err := a.filesOf(ctx, b, p.Cid, p.InPlace)
	if err != nil {
		return err
	}
	if placeField(files) == nil {
		return a.PrintPin(p)
	}
	item := struct {
		control.Pin
		Files *node.InPlaceFiles `json:"files"`
	}{p, files}
	return a.Item(item, append([]string{p.Cid, p.Name}, placeField(files)...)...)
}

func pinLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List pins: CID, name",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			return env.PrintEach(a.Env, b.Pins(ctx), func(p control.Pin) error {
				return a.listPin(ctx, b, p)
			})
		}),
	}
}

func pinRmCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "rm CID…",
		Short:       "Remove pins, so that gc can remove their blocks",
		Long:        "Remove pins, so that gc can remove their blocks. A pin of \"pin add --follow\" may also be given by\nits /ipns/ name, its ticket or the ticket's ID.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			err := a.Each(ctx, args, func(ref string) error {
				unpin := b.Unpin
				if node.IsName(ref) || ticket.Is(ref) || ticket.IsID(ref) {
					unpin = b.UnpinNewest
				}
				p, err := unpin(ctx, ref)
				if err == nil {
					err = a.Item(p, p.Cid)
				}
				return err
			})
			if err != nil {
				return err
			}
			return a.End()
		}),
	}
}
