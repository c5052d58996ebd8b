package operate

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func uiCommand(a *app) *cobra.Command {
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Open the web UI",
		Long: "Open the daemon's web UI, to send and receive files by ticket, browse pins, edit documents and\n" +
			"watch transfers. The UI is served to this machine only. Each printed URL works once, and grants\n" +
			"full control of the daemon until it stops.",
		Args:        cobra.NoArgs,
		Annotations: env.Writes(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			page, err := c.Page(ctx)
			if err != nil {
				return err
			}
			if err := a.Result(page, func() error { return a.Println(page.URL) }); err != nil || noOpen || !env.IsTerminal(a.Stdout) {
				return err
			}
			if err := browse(ctx, page.URL); err != nil {
				a.Note("cannot start a browser (%v): open the URL above manually", err)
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
