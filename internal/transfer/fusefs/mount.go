//go:build linux || darwin

package fusefs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"log"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	gofs "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// fixedTime is how long the kernel may remember names and attributes that never change.
	fixedTime = 24 * time.Hour
	// signalPeriod is how often a waiting request looks at the signals of its caller.
	signalPeriod = 100 * time.Millisecond
)

var errUnmounted = errors.New("the folder is unmounted")

// Prepare checks that FUSE is there, clears a stale mount at dir, and checks that dir is empty or missing.
func Prepare(dir string) error {
	err := checkFUSE()
	if err == nil && syscall.Statfs(dir, new(syscall.Statfs_t)) == errStale { // a stat may be answered from the kernel's cache
		err = detach(dir)
	}
	if err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}

	names, err := outdir.ReadNames(dir, 1)
	switch {
	case len(names) > 0 || dir == "" || errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("mount at %q: %w", dir, ErrNotEmpty)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return nil
}

// Mount shows ref at dir, which it makes if needed. ref is a CID, a ticket or a name, each with an optional path.
//
// It returns when ctx ends, with its cause; when the ticket of a live share ends, with that error; and with nil when
// another program has unmounted the folder. It leaves no mount behind. Files that are still open then fail.
func Mount(ctx context.Context, source Source, ref, dir string, o Options) error {
	if err := Prepare(dir); err != nil {
		return err
	}
	o.Timeout = cmp.Or(o.Timeout, TimeoutDefault)
	if o.OnVersion == nil {
		o.OnVersion = func(cid.Cid) {}
	}
	if o.OnError == nil {
		o.OnError = func(error) {}
	}

	origin, err := open(ctx, source, ref)
	if err != nil {
		return err
	}
	m := &mount{source: source, o: o, origin: origin, seed: maphash.MakeSeed(), chunks: newChunks()}
	defer m.life.Close(errUnmounted)
	m.show(origin.first.Root)
	return m.serve(ctx, dir)
}

// An origin is what a reference stands for.
type origin struct {
	first unixfs.Path
	live  string // the ticket or name that has later versions; or ""
	name  string // under which a single file is shown
}

// open resolves a reference, and checks that its root can be reached.
func open(ctx context.Context, source Source, ref string) (o origin, err error) {
	o.first, err = unixfs.ParsePath(ref)
	switch {
	case err == nil:
		o.name = o.first.Root.String()
	case strings.HasPrefix(ref, "/ipns/") || strings.HasPrefix(strings.ToLower(ref), "ipns:"):
		o.live, o.name = ref, path.Base(ref)
		o.first.Root, err = source.Newest(ctx, ref)
	case ticket.Is(ref):
		o, err = openTicket(ctx, source, ref)
	}
	if err != nil {
		return origin{}, err
	}

	if n := len(o.first.Segments); n > 0 {
		o.name = o.first.Segments[n-1]
	}
	_, err = source.Stat(ctx, o.first)
	return o, err
}

func openTicket(ctx context.Context, source Source, ref string) (o origin, _ error) {
	t, below, err := ticket.ParsePath(ref)
	if err != nil {
		return o, err
	}
	root, err := source.OpenTicket(ctx, t.String())
	if err != nil {
		return o, err
	}

	o.name = root.String()
	if names, _ := unixfs.SplitPath(t.Name); len(names) == 1 { // the sender has chosen it
		o.name = t.Name
	}
	if t.Live {
		o.live = t.String()
	}
	o.first, err = unixfs.ParsePath(root.String() + below)
	return o, err
}

// A mount is one mounted folder.
type mount struct {
	source Source
	o      Options
	origin origin
	life   lifetime.Lifetime // of its goroutines
	seed   maphash.Seed      // of inode numbers; it is secret, so that no author can make two collide
	chunks *chunks

	current atomic.Pointer[version]
}

// serve mounts the folder, and waits for its end.
func (m *mount) serve(ctx context.Context, dir string) error {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(dir, 0o777)
	}
	if err != nil {
		return err
	}

	// The kernel remembers no name of a live mount. A version then appears in one step, which no notification could promise.
	remembered := fixedTime
	if m.origin.live != "" {
		remembered = 0
	}
	root := &folder{node: node{m: m}}
	root.seen.Store(&entry{link: unixfs.Link{Type: unixfs.TypeDir}, since: time.Now()})
	server, err := gofs.Mount(dir, root, &gofs.Options{
		EntryTimeout: &remembered, AttrTimeout: &remembered, NegativeTimeout: &remembered,
		UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), RootStableAttr: &gofs.StableAttr{Ino: 1},
		MountOptions: fuse.MountOptions{ // without AllowOther, the kernel admits only this user
			FsName: "p2pnode", Name: "p2pnode", Options: []string{"ro"}, DirectMount: true,
			DisableXAttrs: true, DisableSplice: true, Logger: log.New(io.Discard, "", 0),
		},
	})
	if err != nil {
		return fmt.Errorf("mount %s: %w: %s; install FUSE 3, and give a container --cap-add SYS_ADMIN", dir, ErrNoFUSE, strings.TrimSpace(err.Error()))
	}

	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() { // it ends with the last open file
		server.Wait()
		end(errUnmounted)
	}()
	m.o.OnVersion(m.origin.first.Root)
	if m.origin.live != "" {
		end(m.follow(ctx))
	}
	<-ctx.Done()

	if context.Cause(ctx) == errUnmounted {
		return nil
	}
	if err := detach(dir); err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return context.Cause(ctx)
}

// follow shows each new version, until an error.
func (m *mount) follow(ctx context.Context) error {
	for root, err := range m.source.Follow(ctx, m.origin.live) {
		if err != nil {
			return err
		}
		if root != m.current.Load().top.Root {
			m.show(root)
			m.o.OnVersion(root)
		}
	}
	return errors.New("follow: the node has stopped sending versions")
}

// A version is a root that the mount shows, or has shown. It is held while it is the newest, or has open files.
type version struct {
	top   unixfs.Path
	since time.Time

	mu      sync.Mutex // guards the following fields
	users   int
	release context.CancelFunc
}

// show makes a root the newest version.
func (m *mount) show(root cid.Cid) {
	v := &version{top: unixfs.Path{Root: root, Segments: m.origin.first.Segments}, since: time.Now()}
	m.hold(v)
	if last := m.current.Swap(v); last != nil {
		last.drop()
	}
}

// hold adds a user to a version, who must call drop.
func (m *mount) hold(v *version) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.users++
	if v.users > 1 {
		return
	}

	ctx, release := context.WithCancel(context.Background())
	v.release = release
	m.start(ctx, func(ctx context.Context) { m.source.Hold(ctx, v.top.Root) })
}

func (v *version) drop() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.users--
	if v.users == 0 {
		v.release()
	}
}

// start runs f in a goroutine that ends with the mount. After that end, f's context is cancelled from the start.
func (m *mount) start(ctx context.Context, f func(context.Context)) {
	go func() {
		admitted, call, err := m.life.Admit(ctx)
		if err != nil {
			ended, cancel := context.WithCancelCause(ctx)
			cancel(err)
			f(ended)
			return
		}
		defer call.End(nil)
		f(admitted)
	}()
}

// fetch starts a call of the source, which is cancelled unless it calls moved within each timeout. It belongs to no
// request, so an interrupted one finds its work done when it is repeated.
func (m *mount) fetch(f func(ctx context.Context, moved func())) {
	m.start(context.Background(), func(ctx context.Context) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		timer := time.AfterFunc(m.o.Timeout, func() { cancel(m.timedOut()) })
		defer timer.Stop()

		ctx = redial.WithPatience(ctx, redial.Patience{Limit: m.o.Timeout, Resumed: true}) // the mount has begun the transfer
		f(ctx, func() { timer.Reset(m.o.Timeout) })
	})
}

func (m *mount) timedOut() error {
	return fmt.Errorf("nothing has arrived for %s; check that the sender is online, or raise the timeout", m.o.Timeout)
}

// A promise is the result of a fetch.
type promise[T any] struct {
	done  chan struct{} // closed after the following fields are set
	value T
	err   error
}

func promised[T any](m *mount, f func(ctx context.Context, moved func()) (T, error)) *promise[T] {
	p := &promise[T]{done: make(chan struct{})}
	m.fetch(func(ctx context.Context, moved func()) {
		defer close(p.done)
		p.value, p.err = f(ctx, moved)
		if p.err != nil {
			p.err = cmp.Or(context.Cause(ctx), p.err)
		}
	})
	return p
}

// await returns the result, unless the request is interrupted.
func (p *promise[T]) await(request context.Context) (none T, _ error) {
	if err := await(request, p.done, nil); err != nil {
		return none, err
	}
	return p.value, p.err
}

// await waits for done. It fails with EINTR if the caller is told to stop, and with ETIMEDOUT at a deadline, which may be nil.
//
// The kernel's interrupts do not serve for that. It sends one for any signal, although few programs expect EINTR from a
// file; and none for a read ahead, on which a program that handles Ctrl-C would hang.
func await(request context.Context, done <-chan struct{}, deadline <-chan time.Time) error {
	for !notify.Closed(done) {
		select {
		case <-done:
		case <-deadline:
			return syscall.ETIMEDOUT
		case <-time.After(signalPeriod):
			if isToldToStop(request) {
				return syscall.EINTR
			}
		}
	}
	return nil
}

// errno turns the failure of a request for a path into its answer. Content that cannot be had is never called missing.
func (m *mount) errno(verb, name string, err error) syscall.Errno {
	switch {
	case err == nil:
		return 0
	case err == syscall.EINTR:
		return syscall.EINTR
	case err == syscall.ENOENT:
		return syscall.ENOENT
	}

	if m.life.Err() == nil {
		m.o.OnError(fmt.Errorf("%s %s: %w", verb, cmp.Or(name, "."), err))
	}
	if errors.Is(err, errLeadsOut) {
		return syscall.EACCES
	}
	return syscall.EIO
}
