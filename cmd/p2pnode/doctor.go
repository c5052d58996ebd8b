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
		Short: "Look for what is wrong with the node, a get or a peer, and say what to do",
		Long: "Look at the disk, the ports, the peers and the DHT, and print a line for each: ok, warning or\n" +
			"problem; what was looked at; what was found. What to do follows where there is something.\n" +
			"With -q only warnings and problems are printed.\n\n" +
			"With a REF, as get takes it: is it here, who has it, who of them is reached, and how. With a PEER, its\n" +
			"ID or an address: how it is reached, or why not. Either takes half a minute at most. With a TICKET, or -\n" +
			"to read it from stdin: is it good, and who has what it is for. As get, that needs no daemon and no repo.",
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
