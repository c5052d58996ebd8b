package files

import (
	"context"
	"errors"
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
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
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
	events  watch.Queue
	mirrors sync.Map // the set of open mirrors

	mu        sync.Mutex              // guards the following field; held while a node opens, which its folders need anyway
	followers map[string]*env.Backend // see followerNode
}

// runFolders publishes and follows all remembered folders in this process, until ctx ends. It serves their metrics at
// metricsAddress, unless that is "".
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
			go server.Serve(connlimit.New(0).Limit(server, l))
			a.Note("metrics http://%s/metrics", l.Addr())
		}
		a.Note("running %s until Ctrl-C", env.Count(len(all), "folder"))
		return nil
	}

	defer env.CollectSparingly()()
	err = folders.Run(ctx, n.list, folders.RunOptions{Begin: begin, Folder: n.run, Warn: a.Warn, Note: a.Note})
	if err := errors.Join(err, n.close()); err != nil {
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
	flags := f.Publish
	warn := about(f.Path, a.Warn)
	report := &ignore.Report{Warn: func(message string) { warn("%s", message) }}
	share := &control.ShareOptions{Live: f.Path, Public: flags.Public, Internet: flags.Internet}
	return live.PublishOptions{
		Repo:        repo,
		CopyFolders: live.CopyFolders(repo),
		Ticket:      f.Ref,
		Warn:        warn,
		Note:        about(f.Path, a.Note),
		Add:         control.AddOptions{Name: flags.Name, InPlace: flags.InPlace, Share: share},
		Watch: scan.Watch{
			Source:  scan.Source{Ignore: ignore.Options{Report: report}},
			Options: scan.Options{Private: scan.OpenPrivate(repo), Mode: flags.Mode, Mtime: flags.Mtime},
		},
	}
}

// runPublished resumes the live share of a remembered folder, and prints each version that it publishes, until ctx ends
// or the publisher fails. The publisher keeps the folder's status on board.
func (n *folderNodes) runPublished(ctx context.Context, f folders.Folder, route env.RouteFlags, board *live.Board) (err error) {
	o := n.resumeOptions(n.list.Repo, f)
	o.Board = board
	o.Events = &n.events
	o.Reconnect = n.withRoutes(n.standIn.Reconnect, route)
	connect := n.withRoutes(n.standIn.Connect, route)
	if o.Client, err = connect(ctx, f.Ref); err != nil {
		return err
	}
	p, err := live.OpenPublisher(o)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.Run(ctx, func(v live.Published) error {
		o.Note("%s", describeVersion(v))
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

// runFollowed keeps a remembered folder up to date, until ctx ends or the follower fails.
func (n *folderNodes) runFollowed(ctx context.Context, f folders.Folder, route env.RouteFlags, board *live.Board) error {
	job, err := n.following(f.Ref, f.Path, *f.Follow)
	if err != nil {
		return err
	}

	// Never begin a folder anew here: its disk may be unmounted, and the files would then go to the wrong disk.
	_, missing := os.Stat(f.Path)
	lacksDisk := f.Follow.MountPoint && f.Follow.State != "" && !mount.IsPoint(f.Path) // a state inside the folder vanishes with the disk
	isGone := missing != nil && !f.Follow.Atomic                                       // a link is made with the first version
	if isGone || lacksDisk || !job.mirror.HasBegun(f.Path) {
		return fmt.Errorf("%w; to continue elsewhere, or anew at the same path: p2pnode folders move OLD NEW", mirror.ErrGone)
	}
	if err := checkApart(f.Path, n.list.Repo); err != nil {
		return err
	}

	b, err := n.followerNode(ctx, f, job.ticket, board)
	if errors.Is(err, node.ErrNoVersion) {
		board.Update(func(s *live.Status) { s.State, s.Problem = live.Unknown, "" })
		return nil // the runner starts it again
	}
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
	follower.Events = &n.events
	follower.Neighbours = n.openMirrors
	n.mirrors.Store(follower.Mirror, nil)
	defer n.mirrors.Delete(follower.Mirror)
	return follower.Run(ctx)
}

// followerNode returns the node of a followed folder. A version can name any block in its node, so only folders of the
// same publisher share one. Any ticket can name that publisher, who must therefore have accepted it once. Names, whose
// content is public, all share a node.
func (n *folderNodes) followerNode(ctx context.Context, f folders.Folder, t ticket.Ticket, board *live.Board) (*env.Backend, error) {
	shared, err := n.openNode(ctx, fmt.Sprint(t.Peer.ID, t.Private, t.Internet, t.Network), t)
	if err != nil || !t.Live || !board.Read().Contact.IsZero() {
		return shared, err
	}

	// This live ticket has had no contact with its publisher yet. Unless that answers now, the folder gets a
	// node of its own.
	v, err := shared.Node.Newest(ctx, f.Ref)
	if err != nil || v.Source == node.SourcePublisher {
		return shared, err
	}
	return n.openNode(ctx, f.ID, t)
}

// openNode returns the node with a key, which stays open until the process ends.
func (n *folderNodes) openNode(ctx context.Context, key string, t ticket.Ticket) (*env.Backend, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.followers[key] == nil {
		b, err := n.OpenApart(ctx, download.FollowerRepo(key, n.list.Repo), t)
		if err != nil {
			return nil, err
		}
		n.followers[key] = b
	}
	return n.followers[key], nil
}

func (n *folderNodes) openMirrors() (all []*mirror.Mirror) {
	for m := range n.mirrors.Range {
		all = append(all, m.(*mirror.Mirror))
	}
	return all
}

func (n *folderNodes) close() (err error) {
	n.standIn.Close()
	for _, b := range n.followers {
		err = errors.Join(err, b.Close())
	}
	return err
}
