package files

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan/ignore"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

func foldersRunCommand(a *app) *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Publish and follow all remembered folders",
		Long: "Publish and follow all remembered folders until Ctrl-C. A folder that fails is tried again, and\n" +
			"stops no other. Changes to the list take effect at once.\n\n" +
			"A running daemon serves the published folders. Without one this command serves the repo itself,\n" +
			"and hands it over when a daemon starts.",
		Args:        cobra.NoArgs,
		Annotations: env.Serves(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.runFolders(cmd.Context(), address) },
	}
	cmd.Flags().StringVar(&address, "metrics", "", "serve the folders' Prometheus metrics at this `address`, such as 127.0.0.1:9102")
	return cmd
}

// folderNodes are the nodes on which the folders of one process run.
type folderNodes struct {
	*app
	list    folders.List
	standIn *env.StandIn // for the published ones

	mu        sync.Mutex              // guards the following field; held while a node opens, which its folders need anyway
	followers map[string]*env.Backend // by their repos
}

func (a *app) runFolders(ctx context.Context, metricsAddress string) error {
	repo, err := a.Made()
	if err != nil {
		return err
	}
	n := &folderNodes{app: a, list: folders.List{Repo: repo}, standIn: a.StandIn(repo), followers: make(map[string]*env.Backend)}
	m := metrics.New(version.Current().Version)
	m.Folders(n.list.Reports)
	server := m.ProcessServer()
	defer server.Close()
	begin := func(all []folders.Folder) error {
		if metricsAddress != "" {
			l, err := net.Listen("tcp", metricsAddress)
			if err != nil {
				return fmt.Errorf("serve metrics: %w", err)
			}
			go server.Serve(l)
			a.Note("metrics http://%s/metrics", l.Addr())
		}
		a.Note("running %s until Ctrl-C", env.Count(len(all), "folder"))
		return nil
	}
	defer env.CollectSparingly()()
	err = folders.Run(ctx, n.list, folders.RunOptions{Begin: begin, Folder: n.run, Warn: a.Warn, Note: a.Note})
	for _, b := range n.followers {
		err = cmp.Or(err, b.Close())
	}
	if err := cmp.Or(err, n.standIn.Close()); err != nil {
		return err
	}
	return a.End()
}

func (n *folderNodes) run(ctx context.Context, f folders.Folder, board *live.Board) error {
	route := env.RouteFlags{RouteOptions: control.RouteOptions{PortMapping: f.PortMapping}}
	if f.Follow != nil {
		return withFollowHint(n.runFollowed(ctx, f, route, board))
	}
	route.Via = f.Publish.Via
	return n.runPublished(ctx, f, route, board)
}

// resumeOptions returns the options that continue a remembered share, without a client.
func (a *app) resumeOptions(repo string, f folders.Folder) live.PublishOptions {
	flags, warn := f.Publish, about(f.Path, a.Warn)
	report := &ignore.Report{Warn: func(message string) { warn("%s", message) }}
	return live.PublishOptions{Repo: repo, Ticket: f.Ref, Warn: warn, Note: about(f.Path, a.Note),
		Add: control.AddOptions{Name: flags.Name, InPlace: flags.InPlace,
			Share: &control.ShareOptions{Live: f.Path, Public: flags.Public, Internet: flags.Internet}},
		Watch: scan.Watch{Source: scan.Source{Ignore: ignore.Options{Report: report}},
			Options: scan.Options{Private: scan.OpenPrivate(repo), Mode: flags.Mode, Mtime: flags.Mtime}}}
}

func (n *folderNodes) runPublished(ctx context.Context, f folders.Folder, route env.RouteFlags, board *live.Board) (err error) {
	o := n.resumeOptions(n.list.Repo, f)
	o.Board, o.Reconnect = board, n.withRoutes(n.standIn.Reconnect, route)
	if o.Client, err = n.withRoutes(n.standIn.Connect, route)(ctx, f.Ref); err != nil {
		return err
	}
	p, err := live.OpenPublisher(o)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.Run(ctx, func(v live.Published) error {
		o.Note("%s", describeVersion(v))
		n.noteContent(v.Left, o.Watch.Ignore)
		if n.JSON {
			v.Ticket = ""               // this output goes to a service's log
			_ = n.Emit("item", struct { // a reader that has gone does not stop the updates
				live.Published
				Folder string `json:"folder"`
			}{v, f.Path})
		}
		return nil
	})
}

func (n *folderNodes) runFollowed(ctx context.Context, f folders.Folder, route env.RouteFlags, board *live.Board) error {
	job, err := n.following(f.Ref, f.Path, *f.Follow)
	if err != nil {
		return err
	}
	_, missing := os.Stat(f.Path)
	lacksDisk := f.Follow.MountPoint && f.Follow.State != "" && !scan.IsMountPoint(f.Path) // a state inside shows it by itself
	if missing != nil || lacksDisk || !job.mirror.HasBegun(f.Path) {
		return fmt.Errorf("%w; to continue elsewhere, or anew at the same path: p2pnode folders move OLD NEW", extract.ErrMirrorGone)
	}
	if err := checkApart(f.Path, n.list.Repo); err != nil {
		return err
	}
	b, err := n.followerNode(ctx, job.ticket)
	if err != nil {
		return err
	}
	if err := n.MapPort(ctx, b, route); err != nil {
		return err
	}
	job.mirror.Basis += f.ID + f.Path // the node finds files by their paths, and forgets those of a removed folder
	job.mirror.Moved = true           // the command that wrote the record has checked the state
	follower, err := n.openFollower(job, b.Node, board)
	if err != nil {
		return err
	}
	defer follower.Mirror.Close()
	follower.Collector = &live.Collector{Mark: n.list.State("collected-" + filepath.Base(b.Repo)), Versions: n.list.Versions}
	return follower.Run(ctx)
}

// followerNode returns the node that the followed folders of a ticket's network share. Names, whose content is public,
// have one of their own.
func (n *folderNodes) followerNode(ctx context.Context, t ticket.Ticket) (*env.Backend, error) {
	repo := download.FollowerRepo(fmt.Sprint(t.Live, t.Private, t.Internet, t.Network), n.list.Repo)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.followers[repo] == nil {
		b, err := n.OpenApart(ctx, repo, t)
		if err != nil {
			return nil, err
		}
		n.followers[repo] = b
	}
	return n.followers[repo], nil
}
