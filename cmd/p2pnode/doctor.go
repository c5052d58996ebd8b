package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/node"
)

func doctorCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [REF|PEER|TICKET]",
		Short: "Diagnose the node, a failing download or an unreachable peer",
		Long: "Check the disk, ports, peers and DHT. Each line shows a state (ok, warning or problem), the\n" +
			"check and its finding, followed by advice if there is any. -q prints only warnings and problems.\n\n" +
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
			look := func(b *backend) error { return a.printFindings(b.DoctorOf(ctx, about)) }
			if !ticket.Is(about) {
				return a.with(ctx, look)
			}
			return a.withTicket(ctx, about, look)
		},
	}
}

// withTicket runs f on a node in the network of a ticket, if that is good. What an interrupted get has left for it
// stays.
func (a *app) withTicket(ctx context.Context, text string, f func(*backend) error) error {
	t, err := ticket.Parse(text)
	if err != nil {
		return err
	}
	if t.Expired(time.Now()) {
		return a.printFindings(func(yield func(node.Finding, error) bool) {
			yield(node.Finding{Name: "ticket", State: node.FindingProblem, Found: "it has expired, on " + t.Expires.Local().Format(time.DateTime),
				Do: "ask who made it for a new one"}, nil)
		})
	}
	_, fresh := os.Stat(filepath.Join(cacheFolder(), folderOf(t)))
	b, drop, err := a.openFor(ctx, t)
	if err != nil {
		return err
	}
	err = b.use(f)
	if errors.Is(fresh, fs.ErrNotExist) {
		err = errors.Join(err, drop())
	}
	return err
}

func (a *app) printFindings(findings iter.Seq2[node.Finding, error]) error {
	for f, err := range findings {
		if err == nil {
			err = a.printFinding(f)
		}
		if err != nil {
			return err
		}
	}
	return a.end()
}

func (a *app) printFinding(f node.Finding) error {
	if a.json {
		return a.emit("item", f)
	}
	if a.quiet && f.State == node.FindingOK {
		return nil
	}
	_, err := fmt.Fprintf(a.stdout, "%-8s %-8s %s\n", f.State, f.Name, display(f.Found))
	if err == nil && f.Do != "" {
		_, err = fmt.Fprintf(a.stdout, "%17s %s\n", "→", display(f.Do))
	}
	return err
}
