package files

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/uploadlink"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
)

func receiveCommand(a *app) *cobra.Command {
	var web webFlags
	var o uploadlink.Options
	cmd := &cobra.Command{
		Use:   "receive --web DIR",
		Short: "Print a link with which a browser sends files to a folder",
		Long: "Print a link and its QR code. Anyone who has the link can send files, folders or a text to DIR\n" +
			"from a browser, but can read nothing. A file appears only when it is whole, and gets a number if\n" +
			"its name is taken. The path of each file is printed after the link.\n\n" +
			"The link ends at Ctrl-C or when it expires, and unfinished uploads are then deleted. After a\n" +
			"crash, the same command serves the same link, and they resume.\n\n" +
			"To download a ticket, use \"p2pnode get\".",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if web == (webFlags{}) || ticket.Is(args[0]) || args[0] == "" {
				return env.Usage("receive takes a folder, and --web or --web-via HOST; to download a ticket: p2pnode get TICKET")
			}
			for name, value := range map[string]int64{"expires": int64(o.Lifetime), "max-size": o.SizeMax, "max-files": int64(o.FilesMax)} {
				if cmd.Flags().Changed(name) && value <= 0 {
					return env.Usage("invalid --%s: use a value above zero", name)
				}
			}
			o.Dir = config.ExpandHome(args[0])
			o.Via = web.via
			out := &reception{app: a, dir: o.Dir, web: web}
			o.Show = out.show
			o.Report = out.report
			return out.run(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&web.local, "web", false, "make a link for the local network; it is not encrypted")
	f.StringVar(&web.via, "web-via", "", "make a link that works anywhere, through the daemon at this `address`, which sees the content but stores none")
	f.Var((*env.DurationFlag)(&o.Lifetime), "expires", "link lifetime, such as 30m or 7d (default 24h)")
	f.Var((*env.SizeFlag)(&o.SizeMax), "max-size", "limit for all files together (default 20GB)")
	f.IntVar(&o.FilesMax, "max-files", uploadlink.FilesDefault, "limit for the number of files")
	return cmd
}

// A reception prints the course of a link for uploads. It ignores failed output, since the link outlives its reader.
type reception struct {
	*app
	dir   string
	web   webFlags
	last  uploadlink.State
	files int
}

// run serves the link until it ends. It needs a node only for --web-via, to reach the link's host.
func (r *reception) run(ctx context.Context, o uploadlink.Options) error {
	repo, err := r.Repo()
	if err != nil {
		return err
	}
	o.Repo = repo

	if o.Via == "" {
		settings, err := config.Load(repo)
		if err != nil {
			return err
		}
		o.Listen = settings.Listen
		if err := r.receive(ctx, o); err != nil {
			return err
		}
		return r.End()
	}

	// Cancelling ctx when the link ends keeps Serve from going on to serve the shares.
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return r.Serve(ctx, func(ctx context.Context, b *env.Backend) error {
		defer stop()
		r.NoteShares(ctx, b, "also serving earlier shares")
		o.Tunnel = b.UploadTunnel
		return r.receive(ctx, o)
	})
}

func (r *reception) receive(ctx context.Context, o uploadlink.Options) error {
	err := uploadlink.Run(ctx, o)
	if err == nil {
		r.ShowLine(nil)
		r.Note("the link has ended; received %s", env.Count(r.files, "file"))
	}
	return err
}

// show gets the state of the upload link every second. It prints the link the first time, and later the changes since
// the last call. The running uploads share one status line.
func (r *reception) show(s uploadlink.State) {
	r.ShowLine(nil)
	switch {
	case r.last.URL == "":
		_ = r.Item(s, s.URL)
		r.PrintQR(s.URL)
		r.NoteAddresses(s.Others)
		_ = r.noteReach(s.URL, r.web, "")
		r.Note("anyone who has the link can add files to %s until Ctrl-C or %s", r.dir, s.Expires.Local().Format(time.DateTime))
	case s.URL != r.last.URL:
		r.NoteMoved(s.URL)
	case s.Offline && !r.last.Offline:
		r.Warn("lost the host or the daemon; uploads resume when it is back")
	case !s.Offline && r.last.Offline:
		r.Note("the link works again")
	}
	if r.JSON && !slices.Equal(s.Uploads, r.last.Uploads) {
		_ = r.Emit("progress", s)
	}
	var running []string
	for _, u := range s.Uploads {
		running = append(running, fmt.Sprintf("%.12s %s", path.Base(u.Path), env.Size(u.Received)))
	}
	r.ShowLine(running)
	r.last = s
}

func (r *reception) report(e webupload.Event) {
	r.ShowLine(nil)
	if e.Error != "" {
		r.Warn("refused %s from %s: %s", e.Path, e.Visitor, e.Error)
		return
	}
	r.files++
	e.Path = filepath.Join(r.dir, e.Path)
	_ = r.Item(e, e.Path)
	for line := range strings.Lines(e.Text) {
		r.Note("%s writes: %s", e.Visitor, strings.TrimRight(line, "\r\n"))
	}
}
