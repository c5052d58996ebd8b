package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// isTicket reports whether an argument stands for a ticket. A path may have one in a name, and stays a path.
func isTicket(arg string) bool {
	_, err := unixfs.ParsePath(arg)
	return err != nil && !node.IsName(arg) && (arg == "-" || ticket.Is(arg))
}

// getTickets downloads the content of each ticket in arg. With several tickets, -o names the folder for all of them.
func (a *app) getTickets(ctx context.Context, arg string, o getOptions) error {
	texts, err := a.Tickets(arg)
	if err != nil {
		return err
	}
	o.several = len(texts) > 1
	if o.several && o.Out == "-" {
		return env.Usage("-o - accepts one ticket, got %d", len(texts))
	}
	labels := make([]string, len(texts)) // an error must not quote a ticket
	for i := range texts {
		labels[i] = fmt.Sprintf("ticket %d", i+1)
	}
	return a.Each(ctx, labels, func(label string) error {
		return a.onTicket(ctx, texts[slices.Index(labels, label)], &o.route, func(b *env.Backend, t ticket.Ticket, s control.Share) error {
			return a.getOpened(ctx, b, t, s, o)
		})
	})
}

// withRef runs f on the reference that arg is, or that the ticket in arg is for.
func (a *app) withRef(ctx context.Context, arg string, f func(b *env.Backend, ref string) error) error {
	if !isTicket(arg) {
		return a.WithOutput(ctx, func(b *env.Backend) error { return f(b, arg) })
	}
	text, err := a.Ticket(arg)
	if err != nil {
		return err
	}
	return a.onTicket(ctx, text, &env.RouteFlags{}, func(b *env.Backend, _ ticket.Ticket, s control.Share) error { return f(b, s.Cid) })
}

// onTicket runs f with a node that has opened a ticket. It needs neither a daemon nor a repo. If a path follows the
// ticket, the share that f gets is narrowed to it.
func (a *app) onTicket(ctx context.Context, text string, route *env.RouteFlags, f func(*env.Backend, ticket.Ticket, control.Share) error) error {
	t, path, err := env.ParseTicket(text)
	if err != nil {
		return err
	}
	b, drop, err := a.OpenFor(ctx, t)
	if err != nil {
		return err
	}

	// A temporary repo is dropped after a success. After a failure it stays for a resume, unless it is empty. That
	// holds even if the destination was refused: a small share has arrived by then, and its sender may leave.
	empty := false
	err = a.Deliver(b, func(b *env.Backend) error {
		var s control.Share
		err := a.MapPort(ctx, b, *route)
		if err == nil {
			s, err = b.OpenTicket(ctx, t.String())
		}
		if err == nil {
			err = f(b, t, env.Narrow(s, path))
		}

		if b.Node != nil {
			empty = hasNoBlocks(b.Node.Stats) && len(download.StagesOf(b.Repo)) == 0
		}
		return err
	})
	if isFinished(err) {
		drop()
		return err
	}

	// If blocks could not be fetched, the hint says whether a repeated command resumes.
	if e := control.Explain(err); e.Code == control.CodeNotFound && errors.Is(err, block.ErrNotFound) && e.Retryable {
		later := "; try again when the sender is online"
		if !empty {
			later = "; the finished blocks are kept for 7 days: repeat the command to resume"
		} else if strings.HasPrefix(e.Hint, "try again") { // the cause knows better when, as for a full relay
			later = ""
		}
		again := *e
		again.Hint = strings.TrimPrefix(again.Hint+later, "; ")
		err = &again
	}
	if empty {
		drop()
	}
	return err
}

// hasNoBlocks reports whether a node's repo is empty, and will still be when the node has closed. A received block
// reaches the store after its reader, so the two places are read in the order in which it passes them.
func hasNoBlocks(stats func() node.Stats) bool {
	if exchange := stats().Exchange; exchange != nil && exchange.UnsavedBlocks > 0 {
		return false
	}
	store := stats().Store
	return store != nil && store.Blocks == 0
}

// getOpened downloads the content of a ticket that b has opened. A node of this process may then seed it for a while.
func (a *app) getOpened(ctx context.Context, b *env.Backend, t ticket.Ticket, s control.Share, o getOptions) (err error) {
	name := s.Name
	if name == "" {
		name = s.Cid
	}
	if o.several && o.Out != "" {
		o.dir, o.Out = o.Out, ""
	}
	o.Foreign = o.Out == ""
	o.Sender = t.Peer.ID.String()
	o.Repo = download.TempRepo(t)
	o.Temporary = b.Node != nil && b.Repo == o.Repo
	if !o.Temporary {
		if o.Repo, err = a.Repo(); err != nil {
			return err
		}
	}

	err = a.get(ctx, b, s.Cid, name, o)
	if !isFinished(err) || b.Node == nil || o.DryRun || o.selects() {
		return err
	}
	if o.Out == "-" {
		partAtOnce(ctx, b, s.Cid)
		return err
	}
	b.Node.Part(ctx, t.Root, func() { a.Note("seeding to other downloaders for a short time; press Ctrl-C to stop") })
	return err
}

// confirm tells a ticket's sender that all of ref is written. A path is only a part of the share.
func confirm(ctx context.Context, b *env.Backend, ref string) {
	if _, err := cid.Decode(ref); err == nil {
		_, _ = b.ConfirmDownload(ctx, ref) // the output is complete without it
	}
}

// partAtOnce lets a ticket's sender hear that all of ref has arrived, before this process closes its node. It does not
// stay for other downloaders, since a pipe's reader waits for the exit.
func partAtOnce(ctx context.Context, b *env.Backend, ref string) {
	root, err := cid.Decode(ref)
	if err != nil || b.Node == nil { // a path is only a part of the share, and a daemon stays connected
		return
	}
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	b.Node.Part(ctx, root, leave)
}
