package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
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
		Args:        env.TicketArgs(cobra.MaximumNArgs(1)),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if len(args) == 0 {
				return a.With(ctx, func(b *env.Backend) error {
					a.noteApp(ctx, b)
					return a.printFindings(b.Doctor(ctx))
				})
			}

			about, err := a.Ticket(env.JoinTicket(args)[0])
			if err != nil {
				return err
			}
			look := func(b *env.Backend) error {
				if !a.JSON {
					defer time.AfterFunc(doctorSilence, func() { a.Note("checking; this can take up to 30 seconds") }).Stop()
				}
				if b.Node != nil {
					return a.printFindings(withoutDaemon(b.DoctorOf(ctx, about)))
				}
				return a.printFindings(b.DoctorOf(ctx, about))
			}

			if !ticket.Is(about) {
				return a.With(ctx, look)
			}
			return a.withTicket(ctx, about, look)
		},
	}
}

// withTicket runs f on a node in the ticket's network, unless the ticket has expired. It keeps the blocks of an
// interrupted get.
func (a *app) withTicket(ctx context.Context, text string, f func(*env.Backend) error) error {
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

	// Drop the temporary repo only if this command has created it.
	_, statErr := os.Stat(download.TempRepo(t))
	b, drop, err := a.OpenFor(ctx, t)
	if err != nil {
		return err
	}
	err = b.Use(f)
	if errors.Is(statErr, fs.ErrNotExist) {
		drop()
	}
	return err
}

// noteApp warns that the remedies are a daemon's, if an app has the repo open.
func (a *app) noteApp(ctx context.Context, b *env.Backend) {
	if status, err := b.Status(ctx); err == nil && status.App {
		a.Note("an app (process %d) has this repo open, and reads no config.toml: where a remedy names a setting or a daemon, change the app's options", status.PID)
	}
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

// verdictName names the finding that concludes a diagnosis.
const verdictName = "verdict"

// printFindings streams findings as JSON. Text leads with the verdict, so it waits for the last finding.
func (a *app) printFindings(findings iter.Seq2[node.Finding, error]) error {
	var list []node.Finding
	for f, err := range findings {
		switch {
		case err != nil:
			_ = a.writeFindings(list) // an unfinished diagnosis has no verdict, and err matters more than a failed write
		case a.JSON:
			err = a.Emit("item", f)
		default:
			list = append(list, f)
		}
		if err != nil {
			return err
		}
	}
	if a.JSON {
		return a.End()
	}
	slices.SortStableFunc(list, func(f, g node.Finding) int { return cmp.Compare(printRank(f), printRank(g)) })
	if len(list) > 1 && list[0].Name != verdictName && !a.Quiet {
		list = slices.Insert(list, 0, sumUpFindings(list))
	}
	return a.writeFindings(list)
}

// printRank puts the verdict first, and then the worst findings.
func printRank(f node.Finding) int {
	switch {
	case f.Name == verdictName:
		return 0
	case f.State == node.FindingProblem:
		return 1
	case f.State != node.FindingOK:
		return 2
	}
	return 3
}

// sumUpFindings is the verdict of a diagnosis that has none of its own: the first clause of the worst finding, which
// leads list, and the counts.
func sumUpFindings(list []node.Finding) node.Finding {
	worst := list[0]
	if worst.State == node.FindingOK {
		return node.Finding{Name: verdictName, State: worst.State, Found: "all checks passed"}
	}
	n := make(map[node.FindingState]int)
	for _, f := range list {
		n[f.State]++
	}
	var counts []string
	for _, state := range []node.FindingState{node.FindingProblem, node.FindingWarning} {
		if n[state] == 1 {
			counts = append(counts, "1 "+string(state))
		} else if n[state] > 1 {
			counts = append(counts, fmt.Sprintf("%d %ss", n[state], state))
		}
	}
	clause, _, _ := strings.Cut(worst.Found, "; ")
	clause, _, _ = strings.Cut(clause, ": ")
	return node.Finding{Name: verdictName, State: worst.State, Found: fmt.Sprintf("%s (%s)", clause, strings.Join(counts, ", "))}
}

// writeFindings prints one row for each finding, and each remedy once.
func (a *app) writeFindings(list []node.Finding) error {
	var text strings.Builder
	printed := map[string]bool{"": true}
	for i, f := range list {
		if a.Quiet && f.State == node.FindingOK {
			continue
		}
		if i == 1 && list[0].Name == verdictName && !a.Quiet {
			text.WriteString("\n")
		}
		fmt.Fprintf(&text, "%-8s %-8s %s\n", f.State, f.Name, env.Display(f.Found))
		if !printed[f.Do] {
			printed[f.Do] = true
			fmt.Fprintf(&text, "%17s %s\n", "→", env.Display(a.ForRepo(f.Do)))
		}
	}
	_, err := io.WriteString(a.Stdout, text.String())
	return err
}
