package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/ticket"
)

// ticketPartsMax is how many arguments are joined to one ticket: a long one, wrapped narrowly and quoted.
const ticketPartsMax = 64

// ticket is an argument, or what standard input says if that is -. The ticket package finds a ticket in either.
func (a *app) ticket(arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	text, err := io.ReadAll(io.LimitReader(a.stdin, ticket.TextSizeMax))
	if err != nil {
		return "", fmt.Errorf("read ticket: %w", err)
	}
	if arg = strings.TrimSpace(string(text)); arg == "" {
		return "", usage("read ticket: standard input is empty")
	}
	return arg, nil
}

// ticketArgs checks a command's arguments as they are after joinTicket.
func ticketArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error { return check(cmd, joinTicket(args)) }
}

// joinTicket makes one argument of a leading ticket that the shell has split, and drops the command that was pasted
// with it. Arguments behind the ticket stay.
func joinTicket(args []string) []string {
	pastedWith := []string{"$", ">", "p2pnode", "get", "doc", "open"}
	start := slices.IndexFunc(args, func(arg string) bool { return !slices.Contains(pastedWith, arg) })
	if start < 0 || !ticket.Is(args[start]) {
		return args
	}
	args = args[start:]
	// The longest join comes first, since the beginning of a document ticket without a checksum can be a whole one.
	for n := min(len(args), ticketPartsMax); n > 1; n-- {
		joined := strings.Join(args[:n], " ")
		if t := ticketIn(joined); !slices.ContainsFunc(args[1:n], ticket.Is) && t != "" && t != ticketIn(strings.Join(args[:n-1], " ")) {
			return append([]string{joined}, args[n:]...)
		}
	}
	if slices.ContainsFunc(args, ticket.IsWhole) {
		return args
	}
	return []string{strings.Join(args, " ")} // for the error that says it is damaged
}

// ticketIn returns the ticket in a text, or "".
func ticketIn(text string) string {
	if t, err := ticket.Parse(text); err == nil {
		return t.String()
	}
	if d, err := ticket.ParseDoc(text); err == nil {
		return d.String()
	}
	return ""
}

// misplacedTicket names the command for a ticket that e quotes because it was taken for a CID, a path, a name or a
// command. It returns "" if there is none.
func misplacedTicket(args []string, e *control.Error) string {
	for _, arg := range args {
		kind := ticket.KindOf(arg)
		if kind == ticket.None || !strings.Contains(strings.ToLower(e.Message), string(kind)+"…") {
			continue
		}
		if kind == ticket.Document {
			return "the argument is a document ticket; use: p2pnode doc open TICKET"
		}
		return "the argument is a file ticket; use: p2pnode get TICKET"
	}
	return ""
}
