package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
)

// shareLive publishes the versions of a folder under one ticket, and serves them if no daemon does.
func (a *app) shareLive(ctx context.Context, args []string, o shareOptions) error {
	options, err := a.publishOptions(args, o)
	if err != nil {
		return err
	}
	if o.remember {
		return a.rememberShare(ctx, options, o)
	}

	// If the daemon stops, the publisher reconnects through the stand-in, which then serves the repo itself.
	standIn := a.StandIn(options.Repo)
	defer standIn.Close()
	options.Reconnect = a.withRoutes(standIn.Reconnect, o.route)

	// Without a daemon, a run that waits for copies serves only until it has them.
	serve := a.Serve
	if o.copies.count > 0 {
		serve = func(ctx context.Context, f func(context.Context, *env.Backend) error) error {
			return a.ServeUntil(ctx, f, nil)
		}
	}

	var first live.Published
	err = serve(ctx, func(ctx context.Context, b *env.Backend) error {
		err := a.publishFirst(ctx, b, options, o, func(p *live.Publisher, v live.Published) error {
			first = v
			if err := a.printLiveTicket(ctx, b, v, o); err != nil || o.once {
				return err
			}
			if o.web != (webFlags{}) {
				defer a.WatchLinks(ctx, b)()
			}
			return a.publishChanges(ctx, p)
		})

		if err == nil && o.copies.given {
			return a.waitCopies(ctx, b, options.Add.Share.Live, first.Cid, o.copies)
		}

		// Another process publishes this folder, so --allow-deletes is meant for that one.
		if errors.Is(err, live.ErrRunning) && o.allowDeletes && !o.copies.given {
			options.Client = b.Client
			return a.release(ctx, options)
		}
		return err
	})
	if err == nil && first.Stale > 0 && o.once {
		return env.ErrLeftOut
	}
	return err
}

// publishFirst publishes the first version of a run, and passes it on with its publisher.
func (a *app) publishFirst(ctx context.Context, b *env.Backend, options live.PublishOptions, o shareOptions, then func(*live.Publisher, live.Published) error) error {
	if err := o.route.Apply(ctx, b); err != nil {
		return err
	}
	if _, err := o.web.link(ctx, b, ""); err != nil {
		return err
	}

	if options.Add.Share.Series != "" {
		if err := a.continueSeries(ctx, b, options); err != nil {
			return err
		}
	}

	m := a.StartMeter("add " + options.Add.Name)
	defer m.End()
	options.Client = b.Client
	options.Watch.OnRead = func(n int) { m.Bytes.Add(int64(n)) }
	p, err := live.OpenPublisher(options)
	if err != nil {
		return err
	}
	defer p.Close()
	v, err := p.Publish(ctx)
	m.End()
	if err != nil {
		return err
	}
	return then(p, v)
}

func (a *app) publishChanges(ctx context.Context, p *live.Publisher) error {
	a.Note("publishing changes until Ctrl-C")
	defer env.CollectSparingly()()
	err := p.Run(ctx, func(v live.Published) error {
		a.Note("%s", describeVersion(v))
		if a.JSON {
			return a.Emit("item", v)
		}
		return nil
	})
	if errors.Is(err, live.ErrEnded) {
		a.Note("%v", err)
		return nil
	}
	return err
}

// A connector returns a client of the node that serves a ticket.
type connector = func(ctx context.Context, ticket string) (*control.Client, error)

// withRoutes applies the route flags after each connection, since a node forgets them when it stops.
func (a *app) withRoutes(connect connector, route env.RouteFlags) connector {
	return func(ctx context.Context, ticket string) (*control.Client, error) {
		c, err := connect(ctx, ticket)
		if err != nil {
			return nil, err
		}
		if err := route.Apply(ctx, &env.Backend{Client: c}); err != nil {
			a.Warn("%v", err) // the followers on the local network need no route
		}
		return c, nil
	}
}

// release passes --allow-deletes on to the folder's running publisher.
func (a *app) release(ctx context.Context, o live.PublishOptions) error {
	a.Note("asking the running publisher of %s to allow the deletions; its other flags stay", o.Add.Name)
	err := live.Release(ctx, o)
	if err == nil {
		a.Note("it has published the folder as it is now")
	}
	return err
}

// publishOptions checks the arguments. The result lacks its client.
func (a *app) publishOptions(args []string, o shareOptions) (p live.PublishOptions, _ error) {
	switch {
	case !o.live:
		return p, env.Usage("--once, --remember, --allow-deletes and --reset-excludes need --live")
	case len(args) > 1 || args[0] == "-" || o.bundle:
		return p, env.Usage("--live takes one folder, and no --bundle")
	case o.dereference:
		return p, env.Usage("--live cannot watch the targets of links: remove --dereference, or share a snapshot without --live")
	}
	if _, _, err := a.choose(args, o.ignore); err != nil {
		return p, err
	}

	source, info, err := a.source(args[0], o.contentFlags)
	if err != nil {
		return p, err
	}
	if !info.IsDir() {
		return p, env.Usage("--live needs a folder, and %s is a file: share the folder that holds it", args[0])
	}
	if o.Live, err = filepath.Abs(args[0]); err != nil { // unresolved, so that a link can be pointed at the next release
		return p, err
	}
	if source.Path, err = filepath.EvalSymlinks(o.Live); err != nil {
		return p, err
	}

	o.Series = o.name
	p.Repo, err = a.Made()
	p.Add = control.AddOptions{Name: cmp.Or(o.name, shareName(args[0])), Share: &o.ShareOptions, InPlace: o.inPlace}
	p.Watch = scan.Watch{Source: source, AllowDeletes: o.allowDeletes, Options: scan.Options{Private: scan.OpenPrivate(p.Repo), Mode: o.mode, Mtime: o.mtime}}
	p.Once = o.once
	p.CopyFolders = live.CopyFolders(p.Repo)
	p.ResetExcludes = o.resetExcludes
	p.Warn, p.Note = a.Warn, a.Note
	return p, err
}

func (a *app) printLiveTicket(ctx context.Context, b *env.Backend, v live.Published, o shareOptions) error {
	if err := a.printTicket(ctx, b, &v, &v.Item, o.web); err != nil {
		return err
	}
	a.Note("to follow it on another machine: p2pnode follow TICKET FOLDER")
	if t, _, err := env.ParseTicket(v.Ticket); err == nil && o.Public {
		a.Note("its public name is /ipns/%s", t.Root)
	} else {
		a.noteExposed(ctx, b, v.Cid)
	}
	a.NoteRoute(v.Route, &o.route)
	a.noteExcluded(nil, o.ignore)
	a.Note("%s", describeVersion(v))
	return nil
}

func describeVersion(v live.Published) string {
	return fmt.Sprintf("published %s: %s (%d hashed, %d deleted)", v.Cid, env.Count(v.Files, "file"), v.Hashed, v.Deleted)
}
