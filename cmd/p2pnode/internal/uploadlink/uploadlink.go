// Package uploadlink runs a web link that receives files into a folder, on the local network or through a host.
//
// Invariant: the calling process writes the files. A node carries at most the tunnel, and never learns the folder.
package uploadlink

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/lan"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
)

// The default limits. They fit the photos and videos of a holiday.
const (
	LifetimeDefault = 24 * time.Hour
	SizeDefault     = 20e9 // bytes
	FilesDefault    = 10_000
)

const (
	// portDefault, or the next free port, serves a link for the local network. It follows that of shares.
	portDefault = 4182
	// recordName is the file in the inbox's notes that lets a link survive a crash.
	recordName = "link.json"
	// lookInterval is how often the progress and the machine's addresses are read.
	lookInterval = time.Second
	// redialMax is the longest pause between two attempts to reach a lost host or daemon.
	redialMax = 10 * time.Second
)

// Options configure a link. Its functions are called one at a time, and not after Run has returned.
type Options struct {
	Dir      string
	Repo     string        // keeps the link's key and receipts; it need not exist
	Lifetime time.Duration // default: LifetimeDefault
	SizeMax  int64         // bytes of all files together; default: SizeDefault
	FilesMax int           // default: FilesDefault
	Listen   []string      // the node's setting, which a link for the local network obeys
	Via      string        // the multiaddr of a host; default: the local network

	// Clients limits the connections of a link for the local network. Default: a budget of its own.
	Clients *connlimit.Budget

	// Tunnel opens the tunnel to Via, and returns the link.
	Tunnel func(ctx context.Context, key, via string) (net.Conn, string, error)
	// Report gets each file that has arrived or was refused.
	Report func(webupload.Event)
	// Show gets the state as soon as the link works, and then every second.
	Show func(State)
}

// State describes a running link.
type State struct {
	URL     string               `json:"web"`
	Others  []string             `json:"others,omitempty"` // the link in the machine's other networks
	Expires time.Time            `json:"expires"`
	Offline bool                 `json:"offline,omitempty"` // the tunnel is lost, and will be opened again
	Uploads []webupload.Progress `json:"uploads,omitempty"` // the unfinished ones
}

type record struct {
	Key     string    `json:"key"`
	Port    int       `json:"port"`
	Expires time.Time `json:"expires"`
}

type link struct {
	Options
	record
	inbox    *inbox.Inbox
	receiver *webupload.Receiver
	events   chan webupload.Event
}

// Run serves a link until ctx ends or the link expires, and then deletes its unfinished uploads. After a crash or an
// error, the next run in that folder has the same link, and resumes them.
func Run(ctx context.Context, o Options) error {
	l := &link{Options: o, events: make(chan webupload.Event)}
	if err := l.run(ctx); err != nil {
		return fmt.Errorf("receive into %s: %w", o.Dir, err)
	}
	return nil
}

func (l *link) run(ctx context.Context) error {
	home := filepath.Join(l.Repo, repodir.UploadsFolder)
	if !isWritable(home) { // the link still works, but does not survive a crash
		temporary, err := os.MkdirTemp("", "p2pnode-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temporary)
		home = temporary
	}

	resumed, err := l.open(home)
	if err != nil {
		return err
	}
	forgetExpired(home)

	err = l.serve(ctx)
	// A link that was in use before keeps its notes after an error, so that the next run can resume it.
	if err != nil && resumed {
		l.inbox.Close()
		return err
	}
	unremoved := l.inbox.Remove()
	return cmp.Or(err, unremoved)
}

// isWritable makes a folder, and reports whether it takes files.
func isWritable(dir string) bool {
	if os.MkdirAll(dir, 0o700) != nil {
		return false
	}
	probe, err := os.MkdirTemp(dir, "probe")
	return err == nil && os.Remove(probe) == nil
}

// forgetExpired deletes the notes of crashed links that have expired since. If that fails, a later run tries again.
func forgetExpired(home string) {
	entries, _ := os.ReadDir(home)
	for _, e := range entries {
		var r record
		text, _ := os.ReadFile(filepath.Join(home, e.Name(), recordName))
		if json.Unmarshal(text, &r) == nil && time.Now().After(r.Expires) {
			_ = extract.RemoveStage(filepath.Join(home, e.Name()))
		}
	}
}

// open resumes the link that the inbox's notes record, unless that has expired. Otherwise it makes a new one.
func (l *link) open(home string) (resumed bool, err error) {
	if l.inbox, err = inbox.Open(l.Dir, home); err != nil {
		return false, err
	}

	expires := time.Now().Add(cmp.Or(l.Lifetime, LifetimeDefault)).Round(0) // by the wall clock, which runs while a laptop sleeps
	text, _ := l.inbox.Notes.ReadFile(recordName)
	if json.Unmarshal(text, &l.record) == nil && l.Key != "" && time.Now().Before(l.Expires) {
		l.Expires = slices.MinFunc([]time.Time{l.Expires, expires}, time.Time.Compare)
		return true, nil
	}

	// A new link must not inherit the parts and notes of an old one.
	l.record = record{Key: strings.ToLower(rand.Text()), Port: portDefault, Expires: expires}
	if err := l.inbox.Remove(); err != nil {
		return false, err
	}
	l.inbox, err = inbox.Open(l.Dir, home)
	return false, err
}

// serve runs the link until it expires or ctx ends.
func (l *link) serve(ctx context.Context) (err error) {
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Events pass through a channel, so that Report and Show are called from one goroutine.
	report := func(e webupload.Event) {
		select {
		case l.events <- e:
		case <-ctx.Done():
		}
	}
	l.receiver, err = webupload.NewReceiver(l.inbox, webupload.Options{
		Key:      l.Key,
		Expires:  l.Expires,
		Report:   report,
		SizeMax:  cmp.Or(l.SizeMax, SizeDefault),
		FilesMax: cmp.Or(l.FilesMax, FilesDefault),
	})
	if err != nil {
		return err
	}

	start := l.startLocal
	if l.Via != "" {
		start = l.startHosted
	}
	address, err := start(ctx, &serving)
	if err != nil {
		return err
	}

	// The record is written only now, when the port is known.
	text, _ := json.Marshal(l.record) // its fields always encode
	if err := l.inbox.Notes.WriteFile(recordName, text, 0o600); err != nil {
		return err
	}
	l.watch(ctx, address)
	return nil
}

// watch calls Show and Report until the link ends.
func (l *link) watch(ctx context.Context, address func() State) {
	show := func() {
		s := address()
		s.Expires = l.Expires
		s.Uploads = l.receiver.Sweep()
		l.Show(s)
	}
	show()
	ticks := time.Tick(lookInterval)
	for time.Now().Before(l.Expires) {
		select {
		case e := <-l.events:
			l.Report(e)
		case <-ticks:
			show()
		case <-ctx.Done():
			return
		}
	}
}

// startLocal serves until ctx ends. The result gives the link's addresses at each moment.
func (l *link) startLocal(ctx context.Context, serving *sync.WaitGroup) (func() State, error) {
	listener, err := lan.Listen(l.Listen, l.Port)
	if err != nil {
		return nil, err
	}
	l.Port = listener.Port()
	server := lan.Server(l.receiver)
	limited := cmp.Or(l.Clients, connlimit.New(0)).Limit(server, listener)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	serving.Go(func() { _ = server.Serve(limited) })
	return func() State {
		urls := listener.URLs(webupload.Path(l.Key))
		return State{URL: urls[0], Others: urls[1:]}
	}, nil
}

// startHosted is startLocal through a host. It opens the tunnel again whenever that is lost, so only the failure of the
// first tunnel is an error.
func (l *link) startHosted(ctx context.Context, serving *sync.WaitGroup) (func() State, error) {
	// state is nil until the first tunnel works.
	var state atomic.Pointer[State]
	first := make(chan error, 1)
	serving.Go(func() {
		for failures := 0; ctx.Err() == nil; failures++ {
			err := l.serveTunnel(ctx, func(address string) {
				failures = 0
				if state.Swap(&State{URL: address}) == nil {
					first <- nil
				}
			})
			if state.Load() == nil {
				first <- err
				return
			}
			state.Store(&State{URL: state.Load().URL, Offline: true})
			backoff.Sleep(ctx, backoff.Delay(lookInterval, redialMax, failures))
		}
	})

	select {
	case err := <-first:
		return func() State { return *state.Load() }, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serveTunnel opens one tunnel, and returns when it has ended.
func (l *link) serveTunnel(ctx context.Context, ready func(address string)) error {
	conn, address, err := l.Tunnel(ctx, l.Key, l.Via)
	if err != nil {
		return err
	}
	return l.receiver.ServeTunnel(ctx, conn, func() { ready(address) })
}
