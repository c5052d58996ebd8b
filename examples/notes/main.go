// Notes is a shared rich-text editor with the other members' carets. Each person runs it on their own machine and opens
// it in a browser; there is no server between them.
//
//	npm ci --prefix examples/notes/page   # once, for the Quill editor
//	go run ./examples/notes               # create or reopen the note, and press Invite
//	go run ./examples/notes -join TICKET  # on the other machine
//
// Read note.go for the use of package app, and page/main.js for its connection to the Quill editor.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// page includes the files that npm has installed in it.
//
//go:embed page
var page embed.FS

// checkQuill returns an error if the program was built without Quill.
func checkQuill() error {
	if _, err := fs.Stat(page, "page/node_modules/quill/dist/quill.js"); err != nil {
		return errors.New(`the Quill editor is missing; run "npm ci --prefix examples/notes/page", and build again`)
	}
	return nil
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "notes:", err)
		os.Exit(1)
	}
}

func run() error {
	o := app.Options{FetchAttachments: true} // pictures then show while their authors are away
	config, _ := os.UserConfigDir()          // or else the current folder
	dir := flag.String("dir", filepath.Join(config, "p2pnode-notes"), "`folder` for this device's key and note")
	port := flag.String("port", "8430", "`port` of the page, on 127.0.0.1")
	ticket := flag.String("join", "", "join the note of this `ticket`")
	flag.BoolVar(&o.Internet, "internet", false, "meet members behind NAT through the public IPFS network")
	flag.Parse()
	if flag.NArg() > 0 {
		return errors.New("unexpected argument; pass a ticket with -join")
	}
	if err := checkQuill(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:"+*port)
	if err != nil {
		return fmt.Errorf("%w; choose another -port", err)
	}
	defer listener.Close()
	a, err := app.Open(ctx, *dir, o)
	if err != nil {
		return err
	}
	defer a.Close()
	doc, err := openNote(ctx, a, *ticket)
	if errors.Is(err, app.ErrName) {
		return fmt.Errorf("join: %s has another note; choose another -dir", *dir)
	}
	if err != nil {
		return err
	}
	if key := doc.RecoveryKey(); key != "" {
		fmt.Printf("The recovery key replaces this device if it is lost. Keep it offline; it is shown only once:\n%s\n\n", key)
	}

	token, err := app.StoredToken(filepath.Join(*dir, "page.token"))
	if err != nil {
		return err
	}
	pages := handler(a, doc, token)
	defer pages.Close()
	fmt.Printf("Open http://%s/?token=%s\n", listener.Addr(), token)
	web := &http.Server{Handler: pages}
	context.AfterFunc(ctx, func() { web.Close() })
	if err := web.Serve(listener); ctx.Err() == nil {
		return err
	}
	return nil
}

// openNote joins the note of a ticket. Without one it opens this device's note, or creates it.
func openNote(ctx context.Context, a *app.App, ticket string) (*app.Doc[Note], error) {
	const name = "note"
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // enough to find a relay
	defer cancel()
	if ticket != "" {
		return app.Join[Note](ctx, a, ticket, name)
	}
	doc, err := app.Load[Note](ctx, a, name)
	if !errors.Is(err, app.ErrUnknown) {
		return doc, err
	}
	if doc, err = app.Create[Note](ctx, a, name); err != nil {
		return nil, err
	}
	_, err = doc.Update(ctx, func(n *Note) error { return n.Body.Append("\n") }) // Quill's empty document
	return doc, err
}
