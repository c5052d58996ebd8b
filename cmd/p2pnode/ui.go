package main

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"sync"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func uiCommand(a *app) *cobra.Command {
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Open the web UI",
		Long: "Open the daemon's web UI, to send and receive files by ticket, browse pins, edit documents and\n" +
			"watch transfers. The UI is served to this machine only. Each printed URL works once, and grants\n" +
			"full control of the daemon until it stops.",
		Args: cobra.NoArgs,
		RunE: a.onDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			page, err := c.Page(ctx)
			if err != nil {
				return err
			}
			if err := a.result(page, func() error { return a.println(page.URL) }); err != nil || noOpen || !isTerminal(a.stdout) {
				return err
			}
			if err := browse(ctx, page.URL); err != nil {
				a.note("cannot start a browser (%v): open the URL above manually", err)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "print the URL without opening a browser")
	return cmd
}

// browse opens an address in the default browser.
func browse(ctx context.Context, url string) error {
	switch {
	case runtime.GOOS == "windows":
		return exec.CommandContext(ctx, "rundll32", "url.dll,FileProtocolHandler", url).Run()
	case runtime.GOOS == "darwin":
		return exec.CommandContext(ctx, "open", url).Run()
	case os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "":
		return errors.New("DISPLAY and WAYLAND_DISPLAY are not set")
	}
	return exec.CommandContext(ctx, "xdg-open", url).Run()
}

// page is the daemon's web page. Its server starts at the first request for an address.
type page struct {
	node    *node.Node
	options control.Options

	mu      sync.Mutex // guards the following
	server  *http.Server
	handler *ui.Page
	url     string
}

// open returns an address that opens the page once.
func (p *page) open() (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server != nil {
		return p.url + p.handler.Link(), nil
	}
	o := p.options
	o.Token = rand.Text()
	h, err := ui.New(p.node, control.New(p.node, o), o.Token)
	if err != nil {
		return "", err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	p.server, p.handler, p.url = control.Server(h), h, "http://"+l.Addr().String()
	go p.server.Serve(l) // until close
	return p.url + p.handler.Link(), nil
}

func (p *page) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server == nil {
		return nil
	}
	defer p.handler.Close()
	return p.server.Close()
}
