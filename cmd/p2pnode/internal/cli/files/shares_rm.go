package files

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// toldSharesMax is how many shares a request to tell receivers names. With more, it is about all shares.
	toldSharesMax = 64
	// A command that serves the shares ends with the last one. Its repo is opened after up to handoverTries pauses.
	handoverTries = 20
	handoverPause = 250 * time.Millisecond
)

func sharesRmCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "rm NAME|CID|TICKET|LINK… | --all",
		Short: "Withdraw one ticket, or all tickets of a name or CID",
		Long: "Withdraw tickets permanently. TICKET is a ticket, its ID from \"p2pnode shares ls\", or - to read\n" +
			"tickets from standard input. Withdrawing the last ticket removes the content from this node,\n" +
			"unless it is pinned. A web LINK is withdrawn together with its ticket.\n\n" +
			"Receivers keep their copies. The command tells them to stop serving the ticket, also without a\n" +
			"daemon, and names those that it cannot reach. A daemon tells these when they are back.",
		Args:        cobra.ArbitraryArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) || slices.Contains(args, "") {
				return env.Usage("shares rm: specify either names, CIDs and tickets, or --all")
			}
			refs, err := a.shareRefs(env.JoinTicket(args))
			if err != nil {
				return err
			}
			return a.withdrawAll(cmd.Context(), refs, all)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "withdraw every ticket of every share")
	return cmd
}

// withdrawAll withdraws tickets, and tells their receivers, even if it has failed for some.
func (a *app) withdrawAll(ctx context.Context, refs []string, all bool) error {
	var ended []string
	var untold control.Untold
	var tellErr error
	err := a.With(ctx, func(b *env.Backend) (err error) {
		if all {
			if refs, err = sharesWhere(ctx, b, func(control.Share) bool { return true }); err != nil {
				return err
			}
		}
		err = a.Each(ctx, refs, func(ref string) error {
			w, err := a.withdraw(ctx, b, ref)
			if w.Cid != "" {
				ended = append(ended, w.Cid)
			}
			return err
		})
		if len(ended) > 0 {
			untold, tellErr = a.tellReceivers(ctx, b, ended)
		}
		return err
	})

	for try := 0; isHandover(tellErr) && try < handoverTries && backoff.Sleep(ctx, handoverPause); try++ {
		tellErr = a.With(ctx, func(b *env.Backend) (err error) { untold, err = a.tellReceivers(ctx, b, ended); return err })
	}
	a.warnOfUntold(untold.Receivers, tellErr)
	if err != nil {
		return err
	}
	return a.Result(untold, func() error { return nil })
}

// isHandover reports whether an error may come from a node that is stopping.
func isHandover(err error) bool {
	e := control.Explain(err)
	return e != nil && e.Retryable && (e.Code == control.CodeUnreachable || e.Code == control.CodeLocked)
}

// withdraw ends the ticket with an ID or link, all tickets of a CID, or failing that the tickets of a name. The result has
// a CID if any ticket has ended.
func (a *app) withdraw(ctx context.Context, b *env.Backend, ref string) (w control.Withdrawal, err error) {
	if key := linkKey(ref); key != "" {
		if ref, err = ticketOfLink(ctx, b, key); err != nil {
			return w, err
		}
	}
	w, err = b.EndShare(ctx, ref)
	if mayBeName(err) {
		w, err = a.withdrawNamed(ctx, b, ref)
	}
	if err != nil {
		return w, err
	}
	a.warnOfPublic(ctx, b, w)
	return w, a.Item(w, w.Cid)
}

func (a *app) withdrawNamed(ctx context.Context, b *env.Backend, name string) (w control.Withdrawal, _ error) {
	ids, otherNames, err := ticketsNamed(ctx, b, "withdraw", name)
	if err != nil {
		return w, err
	}
	for _, id := range ids {
		next, err := b.EndShare(ctx, id)
		if err != nil {
			return w, err
		}
		w = next
	}
	if len(otherNames) > 0 {
		a.Note("the content is still shared as %s", env.FirstFew(otherNames))
	}
	return w, nil
}

// warnOfPublic says which content needs no ticket.
func (a *app) warnOfPublic(ctx context.Context, b *env.Backend, w control.Withdrawal) {
	for _, c := range w.Public {
		if pinned, _ := b.IsPinned(ctx, c); pinned { // the other warning is true as well
			a.Warn("%s is still public, since it is pinned: any peer can fetch it by its CID; to end that: p2pnode pin rm %s", c, c)
		} else {
			a.Warn("%s is still public, since a pin or a public share contains it: any peer can fetch it by its CID; "+
				"to find that one: p2pnode pin ls, and p2pnode shares ls", c)
		}
	}
}

// tellReceivers tells the receivers of some shares' withdrawn tickets, and returns those that it has not reached.
func (a *app) tellReceivers(ctx context.Context, b *env.Backend, shares []string) (control.Untold, error) {
	if len(shares) > toldSharesMax {
		shares = nil
	}
	untold, err := b.TellReceivers(ctx, shares)
	if err != nil || b.Online || len(untold.Receivers) == 0 {
		return untold, err
	}

	if err := tellOnce(ctx, b, shares); err != nil {
		return untold, err
	}
	return b.TellReceivers(ctx, shares)
}

// tellOnce goes online with the repo's settings, only to tell receivers.
func tellOnce(ctx context.Context, b *env.Backend, shares []string) error {
	c, err := config.Load(b.Repo)
	if err != nil {
		return err
	}
	o, err := c.NodeOptions(b.Repo, nil)
	var roots []cid.Cid
	for _, text := range shares {
		root, invalid := cid.Decode(text)
		roots, err = append(roots, root), errors.Join(err, invalid)
	}
	if err != nil {
		return err
	}
	_, err = adapter.Of(b.Node).TellReceiversOnce(ctx, roots, o)
	return err
}

// warnOfUntold names the receivers that may still serve a withdrawn ticket.
func (a *app) warnOfUntold(untold []control.UntoldReceiver, err error) {
	if err != nil {
		a.Warn("the withdrawal holds here, but its receivers may not have been told: %v", err)
	}
	for _, r := range untold {
		a.Warn("not reached: %s, a receiver of the ticket %s, last seen on %s", r.Peer, r.Ticket, r.Seen.Local().Format(time.DateOnly))
	}
	if len(untold) > 0 {
		a.Warn("until it is told, a receiver that runs a daemon serves others who have the ticket; this node tells it when both are online, so keep p2pnode daemon running")
	}
}
