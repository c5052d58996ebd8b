package main

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

// doctorSilence is how long doctor runs before it notes that the verdict is still to come.
const doctorSilence = time.Second

func doctorCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [REF|PEER|TICKET]",
		Short: "Diagnose the node, a failing download or an unreachable peer",
		Long: "Check the disk, ports, peers, NAT, relay reservations and DHT. The verdict comes first, then the\n" +
			"findings, worst first: a state (ok, warning or problem), the check and its result. A remedy follows\n" +
			"each warning and problem; -q prints only those. The exit code is 0 whatever the checks find.\n\n" +
			"With a REF, doctor reports whether the content is local, which peers provide it, and how each is\n" +
			"reached. With a PEER (an ID or address), it reports the route to the peer or the reason there is\n" +
			"none. Both take at most 30 seconds.\n\n" +
			"With a TICKET, doctor validates the ticket and looks for providers of its content; - reads the\n" +
			"ticket from standard input. Like get, this needs no daemon and no repo.",
		Args: ticketArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if len(args) == 0 {
				return a.with(ctx, func(b *backend) error { return a.printFindings(b.Doctor(ctx)) })
			}
			about, err := a.ticket(joinTicket(args)[0])
			if err != nil {
				return err
			}
			look := func(b *backend) error {
				if !a.json {
					defer time.AfterFunc(doctorSilence, func() { a.note("checking; this can take up to 30 seconds") }).Stop()
				}
				if b.node != nil {
					return a.printFindings(withoutDaemon(b.DoctorOf(ctx, about)))
				}
				return a.printFindings(b.DoctorOf(ctx, about))
			}
			if !ticket.Is(about) {
				return a.with(ctx, look)
			}
			return a.withTicket(ctx, about, look)
		},
	}
}

// withTicket runs f on a node in the ticket's network, unless the ticket has expired. It keeps the blocks of an
// interrupted get.
func (a *app) withTicket(ctx context.Context, text string, f func(*backend) error) error {
	t, err := ticket.Parse(text)
	if err != nil {
		return err
	}
	if t.Expired(time.Now()) {
		return a.printFindings(func(yield func(node.Finding, error) bool) {
			yield(node.Finding{Name: "ticket", State: node.FindingProblem, Found: "the ticket expired at " + t.Expires.Local().Format(time.DateTime),
				Do: "ask the sender for a new ticket, from p2pnode share PATH"}, nil)
		})
	}
	_, fresh := os.Stat(tempRepo(t))
	b, drop, err := a.openFor(ctx, t)
	if err != nil {
		return err
	}
	err = b.use(f)
	if errors.Is(fresh, fs.ErrNotExist) {
		drop()
	}
	return err
}

// withoutDaemon corrects the verdict on local content for a node that ends with this command, and so serves no peer.
func withoutDaemon(findings iter.Seq2[node.Finding, error]) iter.Seq2[node.Finding, error] {
	return func(yield func(node.Finding, error) bool) {
		local := false
		for f, err := range findings {
			local = local || f.Name == "provided"
			if local && f.Name == verdictName && f.State != node.FindingProblem {
				f = node.Finding{Name: verdictName, State: node.FindingWarning, Do: "start the node with p2pnode daemon",
					Found: "the content is stored locally, but no daemon is running to serve it"}
			}
			if !yield(f, err) {
				return
			}
		}
	}
}
