// Wiki is a list of shared pages, each with an editor that shows the other members' carets. It is the program of
// docs/guides/shared-editor.md: read pages.go and page/main.js.
//
//	go run ./examples/wiki FOLDER         # prints the page's address, and a ticket
//	go run ./examples/wiki FOLDER TICKET  # on the other machine
package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/signal"

	"github.com/p2pnode/p2pnode/crdt/app"
)

//go:embed page
var page embed.FS

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], app.Options{}, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "wiki:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, o app.Options, out io.Writer) error {
	if len(args) == 0 {
		return errors.New("usage: wiki FOLDER [TICKET]")
	}
	a, err := app.Open(ctx, args[0], o)
	if err != nil {
		return err
	}
	defer a.Close()
	team, err := openTeam(ctx, a, args[1:], out)
	if err != nil {
		return err
	}
	if ticket, err := team.Invite(ctx, app.Write); err == nil { // only the creator may
		fmt.Fprintln(out, "Ticket", ticket)
	}

	names, err := app.OpenView(team, "names", listName, app.ViewOptions{})
	if err != nil {
		return err
	}
	defer names.Close()
	files, _ := fs.Sub(page, "page") // the name is valid
	pages := handler(team, names, files)
	defer pages.Close()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	fmt.Fprintf(out, "Open http://%s/?token=%s\n", listener.Addr(), pages.Token())
	if err := http.Serve(listener, pages); ctx.Err() == nil {
		return err
	}
	return nil
}

// openTeam joins the workspace of a ticket. Without one it opens this device's workspace, or creates it.
func openTeam(ctx context.Context, a *app.App, ticket []string, out io.Writer) (*app.Workspace, error) {
	if len(ticket) > 0 {
		return a.JoinWorkspace(ctx, ticket[0], "wiki")
	}
	team, err := a.Workspace(ctx, "wiki")
	if !errors.Is(err, app.ErrUnknown) {
		return team, err
	}
	if team, err = a.CreateWorkspace(ctx, "wiki"); err == nil {
		fmt.Fprintln(out, "Keep this recovery key offline; it is shown only once:", team.RecoveryKey())
	}
	return team, err
}
