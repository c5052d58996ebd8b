// Board is a workspace of task boards with shared notes, cursors and attachments. Each person runs it on their own
// machine and opens it in a browser; there is no server between them.
//
//	go run ./examples/board               # create or reopen a workspace, and press Invite
//	go run ./examples/board -join TICKET  # on the other machine
//
// Read board.go, workspace.go and trash.go for the use of package app, and server.go for what the page may do.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "board:", err)
		os.Exit(1)
	}
}

func run() error {
	var o app.Options
	config, _ := os.UserConfigDir() // or else the current folder
	dir := flag.String("dir", filepath.Join(config, "p2pnode-board"), "`folder` for this device's key and boards")
	port := flag.String("port", "8420", "`port` of the page, on 127.0.0.1")
	ticket := flag.String("join", "", "join the workspace of this `ticket`")
	flag.BoolVar(&o.Internet, "internet", false, "meet members behind NAT through the public IPFS network")
	flag.BoolVar(&o.NoMDNS, "no-mdns", false, "do not look for members on the local network")
	flag.Func("listen", "listen for members at this `multiaddr`, and not on all interfaces; may be repeated", func(addr string) error {
		o.Listen = append(o.Listen, addr)
		return nil
	})
	flag.Parse()
	if flag.NArg() > 0 {
		return errors.New("unexpected argument; pass a ticket with -join")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:"+*port)
	if err != nil {
		return fmt.Errorf("%w; choose another -port", err)
	}
	defer listener.Close()
	o.FetchAttachments = true
	a, err := app.Open(ctx, *dir, o)
	if err != nil {
		return err
	}
	defer a.Close()
	var id string
	if *ticket != "" {
		id, err = join(ctx, a, *ticket)
	} else {
		id, err = begin(ctx, a)
	}
	if err != nil {
		return err
	}

	token, err := app.StoredToken(filepath.Join(*dir, "page.token"))
	if err != nil {
		return err
	}
	pages := handler(a, token)
	defer pages.Close()
	fmt.Printf("Open http://%s/?token=%s#%s\n", listener.Addr(), token, id)
	web := &http.Server{Handler: pages}
	context.AfterFunc(ctx, func() { web.Close() })
	if err := web.Serve(listener); ctx.Err() == nil {
		return err
	}
	return nil
}
