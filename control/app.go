package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node"
)

// An app that has a repo open is no daemon: its user has not asked for a program that others can steer. It answers only
// the routes that read, and on a socket of its own, so that all else finds the repo locked as before.

// ServeApp lets the commands that only read, such as doctor and doc get, work on a repo while the caller has it open as n.
// They reach it by a socket that only this user can connect to, and that takes no edit, no setting and no request to stop.
// Call stop before closing the node: it ends the requests, and waits for them. crdt/app.Open does all this by itself.
//
// A program that calls ServeApp, and not [New], does not link the routes that write.
func ServeApp(n *node.Node, repo string) (stop func(), err error) {
	repo, err = filepath.Abs(repo)
	if err != nil {
		return nil, fmt.Errorf("serve commands: %w", err)
	}
	folder := filepath.Join(repo, repodir.AppFolder)
	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("serve commands: %w", err)
	}
	l, err := Listen(folder)
	if err != nil {
		return nil, fmt.Errorf("serve commands: %w", err)
	}

	o := Options{Status: Status{Repo: repo, App: true}, Logger: slog.New(slog.DiscardHandler)}
	s := &server{node: n, options: o, started: time.Now()}
	mux := muxOf(s.readingRoutes())
	mux.Handle("POST "+pathPrefix+"doc/open", s.events(s.onDoc(describeDoc))) // it joins nothing here
	mux.Handle("/", s.events(refuseInApp))

	calls := &calls{inner: &guard{inner: withRevisions(mux, s.events(refuseNewer))}}
	srv := Server(calls)
	var serving sync.WaitGroup
	serving.Go(func() { _ = srv.Serve(l) }) // its only end is Close
	return func() {
		_ = srv.Close() // an error of the listener leaves nothing to do
		serving.Wait()
		calls.end()
	}, nil
}

// DialApp returns a client of the app that serves repo by [ServeApp], or ErrNoDaemon.
func DialApp(ctx context.Context, repo string) (*Client, error) {
	return dialFolder(ctx, repo, filepath.Join(repo, repodir.AppFolder))
}

func describeDoc(ctx context.Context, _ *request, d *replica.Doc) (any, error) { return docOf(ctx, d) }

func refuseInApp(_ context.Context, r *request) (any, error) {
	return nil, &Error{Code: CodeLocked, Retryable: true, Hint: "close the app, and repeat the command",
		Message: fmt.Sprintf("repo locked by an app (process %d), which does not answer %s %s", os.Getpid(), r.http.Method, r.http.URL.Path)}
}

func refuseNewer(context.Context, *request) (any, error) {
	return nil, &Error{Code: CodeLocked, Hint: "use the p2pnode of the release that the app was built with, or close the app",
		Message: fmt.Sprintf("repo locked by an app (process %d), which is older than this program", os.Getpid())}
}

// openKnown is Replica.Open without its search for an unknown ID, which would add a document to an app's list.
func openKnown(ctx context.Context, docs *replica.Replica, nameOrID string) (*replica.Doc, error) {
	id, notID := replica.ParseID(nameOrID)
	if notID != nil {
		return docs.Open(ctx, nameOrID)
	}
	if _, err := docs.Lookup(id); err != nil {
		return nil, err
	}
	return docs.Open(ctx, nameOrID)
}
