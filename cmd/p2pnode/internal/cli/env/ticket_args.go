package env

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ticketPartsMax is how many arguments are joined to one ticket: a long one, wrapped narrowly and quoted.
const ticketPartsMax = 64

// pastePause is the silence that ends a paste. Its lines may arrive in several packets of a remote session.
const pastePause = 300 * time.Millisecond

// Ticket returns arg, or the text on standard input if arg is -. Package ticket finds a ticket in either.
func (a *Env) Ticket(arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}

	var text string
	read := make(chan error, 1)
	go func() { // Ctrl-C does not interrupt a read
		var err error
		text, err = a.readPasted()
		read <- err
	}()
	select {
	case <-a.command.Context().Done():
		return "", ErrSignal
	case err := <-read:
		if err != nil {
			return "", fmt.Errorf("read ticket: %w", err)
		}
	}

	if ticket.Is(text) {
		return text + "\n", nil // a path then ends with its line
	}
	arg = strings.TrimSpace(text)
	if arg == "" {
		return "", Usage("read ticket: standard input is empty")
	}
	return arg, nil
}

// readPasted reads a terminal up to the Enter after a whole ticket, or the empty line after a damaged one. It reads
// other input to its end, since share may take long between two tickets.
func (a *Env) readPasted() (text string, _ error) {
	limited := io.LimitReader(a.Stdin, ticket.TextSizeMax)
	tty, ok := a.Stdin.(*os.File)
	if !ok || terminalOf(tty) == nil {
		all, err := io.ReadAll(textfile.NewReader(limited))
		return string(all), err
	}

	a.Note("paste the ticket and press Enter")
	for lines := bufio.NewReader(limited); ; {
		line, err := lines.ReadString('\n')
		text += line
		if err == io.EOF {
			return text, nil
		}
		ended := ticket.IsWhole(text) || (strings.TrimSpace(line) == "" && ticket.Is(text))
		if err != nil {
			return text, err
		}

		// The rest of a paste must be read too, or the shell would run it as commands.
		if ended && lines.Buffered() == 0 && !pasteContinues(tty) {
			return text, err
		}
	}
}

// Tickets is Ticket for commands that take all that share has printed: a text with a ticket on every line
// gives one result for each.
func (a *Env) Tickets(arg string) ([]string, error) {
	text, err := a.Ticket(arg)
	if err != nil {
		return nil, err
	}
	var list []string
	for line := range strings.Lines(text) {
		switch found := ticketIn(line); {
		case found == "" && strings.TrimSpace(line) != "":
			return []string{text}, nil
		case found != "" && !slices.Contains(list, found):
			list = append(list, found)
		}
	}
	if len(list) < 2 {
		return []string{text}, nil
	}
	return list, nil
}

// ParseTicket reads a file ticket, and the path that follows it.
func ParseTicket(text string) (t ticket.Ticket, p unixfs.Path, err error) {
	t, path, err := ticket.ParsePath(text)
	if err == nil {
		p, err = unixfs.ParsePath(t.Root.String() + path)
	}
	return t, p, err
}

// Narrow returns the part of s at a path: its Cid is the reference CID/path, and its Name the path's last name.
func Narrow(s control.Share, p unixfs.Path) control.Share {
	if len(p.Segments) == 0 {
		return s
	}
	return control.Share{Cid: s.Cid + "/" + strings.Join(p.Segments, "/"), Name: p.Segments[len(p.Segments)-1]}
}

// TicketArgs checks a command's arguments as they are after JoinTicket.
func TicketArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error { return check(cmd, JoinTicket(args)) }
}

// JoinTicket makes one argument of a leading ticket that the shell has split, and drops the command that was pasted
// with it. Arguments behind the ticket stay.
func JoinTicket(args []string) []string {
	pastedWith := []string{"$", ">", "p2pnode", "get", "doc", "open"}
	start := slices.IndexFunc(args, func(arg string) bool { return !slices.Contains(pastedWith, arg) })
	if start < 0 || !ticket.Is(args[start]) {
		return args
	}
	args = args[start:]

	bare := func(text string) string { return strings.Split(ticketIn(text), "/")[0] }

	// The longest join comes first, since the beginning of a document ticket without a checksum can be a whole one.
	// A join counts only if its last part changes the ticket, and no part after the first is a ticket itself.
	for n := min(len(args), ticketPartsMax); n > 1; n-- {
		joined := strings.Join(args[:n], " ")
		if t := bare(joined); !slices.ContainsFunc(args[1:n], ticket.Is) && t != "" && t != bare(strings.Join(args[:n-1], " ")) {
			return append([]string{joined}, args[n:]...)
		}
	}

	if slices.ContainsFunc(args, ticket.IsWhole) {
		return args
	}
	return []string{strings.Join(args, " ")} // for the error that says it is damaged
}

// ticketIn returns the ticket in a text with its path, or "".
func ticketIn(text string) string {
	if t, path, err := ticket.ParsePath(text); err == nil {
		return t.String() + path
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

// ReadSmall reads a file, or standard input for -, and stops one byte past the limit, which the node then reports.
func (a *Env) ReadSmall(name string, limit int64) ([]byte, error) {
	in := a.Stdin
	if name != "-" {
		f, err := os.Open(config.ExpandHome(name))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	return io.ReadAll(io.LimitReader(in, limit+1))
}
