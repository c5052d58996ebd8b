package control

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"strconv"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/transfer/fusefs"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Mount is node.Node.Mount with the daemon's content. The file system runs in this process, so the folder belongs to its
// user, and outlasts a restart of the daemon.
func (c *Client) Mount(ctx context.Context, ref, dir string, o node.MountOptions) error {
	// The client of a mount remembers its own ticket, for a restarted daemon.
	own := newClient(c.origin, c.token, c.dial)
	own.prefix, own.stop = c.prefix, c.stop
	own.http.Transport.(*http.Transport).MaxIdleConnsPerHost = mountConnsMax
	defer own.http.CloseIdleConnections()
	return fusefs.Mount(ctx, mountSource{own}, ref, dir, o)
}

// mountConnsMax is how many idle connections a mount keeps for its concurrent readers.
const mountConnsMax = 8

// mountSource is a client as a fusefs.Source.
type mountSource struct{ c *Client }

// persist repeats f while the daemon is away, until ctx ends.
func (s mountSource) persist(ctx context.Context, f func() error) error {
	t := transfer{c: s.c}
	err := f()
	for t.lostDaemon(err) && backoff.Sleep(ctx, daemonPause) {
		if !t.lostDaemon(s.c.reopenTicket(ctx)) { // f reports any other trouble with its ticket
			err = f()
		}
	}
	return err
}

func (s mountSource) query(ctx context.Context, p unixfs.Path) url.Values {
	q := url.Values{"ref": {p.String()}}
	setFlag(q, "resumed", redial.PatienceOf(ctx).Resumed)
	return q
}

func (s mountSource) entry(ctx context.Context, p unixfs.Path) (e PathItem, err error) {
	err = s.persist(ctx, func() error { return s.c.call(ctx, http.MethodGet, "entry", s.query(ctx, p), nil, &e) })
	if err != nil && Explain(err).Reason == reasonNoEntry {
		err = fusefs.NoEntry(err)
	}
	return e, err
}

func (s mountSource) Stat(ctx context.Context, p unixfs.Path) (unixfs.Link, error) {
	e, err := s.entry(ctx, p)
	if err != nil {
		return unixfs.Link{}, err
	}
	return e.link()
}

func (s mountSource) ReadLink(ctx context.Context, p unixfs.Path) (string, error) {
	e, err := s.entry(ctx, p)
	return string(e.Target), err
}

// List skips the entries that it has yielded if it must begin again, since their order is that of the DAG.
func (s mountSource) List(ctx context.Context, p unixfs.Path) iter.Seq2[unixfs.Link, error] {
	return func(yield func(unixfs.Link, error) bool) {
		yielded := 0
		err := s.persist(ctx, func() error {
			seen := 0
			for it, err := range items[Item](ctx, s.c, "ls", s.query(ctx, p)) {
				if err != nil {
					return err
				}
				seen++
				if seen > yielded && !yield(it.link()) {
					return nil
				}
				yielded = max(yielded, seen)
			}
			return nil
		})
		if err != nil {
			yield(unixfs.Link{}, err)
		}
	}
}

func (s mountSource) Read(ctx context.Context, p unixfs.Path, offset, length int64) (content io.ReadCloser, err error) {
	q := s.query(ctx, p)
	setFlag(q, "cache", true)
	q.Set("offset", strconv.FormatInt(offset, 10))
	q.Set("length", strconv.FormatInt(length, 10))
	err = s.persist(ctx, func() (err error) {
		content, err = s.c.data(ctx, "cat", q)
		return err
	})
	return content, err
}

func (s mountSource) OpenTicket(ctx context.Context, ticket string) (cid.Cid, error) {
	share, err := s.c.OpenTicket(ctx, ticket)
	if err != nil {
		return cid.Undef, err
	}
	return cid.Decode(share.Cid)
}

func (s mountSource) Newest(ctx context.Context, name string) (cid.Cid, error) {
	v, err := s.c.Newest(ctx, name)
	if err != nil {
		return cid.Undef, err
	}
	return cid.Decode(v.Cid)
}

func (s mountSource) Follow(ctx context.Context, ref string) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		err := s.persist(ctx, func() error {
			for v, err := range itemsBy[Version](ctx, s.c.unbuffered(), http.MethodPost, "live/follow", url.Values{"of": {ref}, "unheld": {"true"}}) {
				if err != nil || !yield(cid.Decode(v.Cid)) {
					return err
				}
			}
			return nil
		})
		if err != nil {
			yield(cid.Undef, err)
		}
	}
}

func (s mountSource) Hold(ctx context.Context, root cid.Cid) {
	_ = s.persist(ctx, func() error { // without the hold, collected blocks are fetched again
		return s.c.unbuffered().command(ctx, "hold", url.Values{"ref": {root.String()}})
	})
}

// link is the reverse of itemOf.
func (it Item) link() (l unixfs.Link, err error) {
	l = unixfs.Link{Name: cmp.Or(string(it.RawName), it.Name), Size: it.Size, Tsize: it.Tsize, Mode: fs.FileMode(it.Mode), ModTime: it.ModTime}
	for _, t := range []unixfs.Type{unixfs.TypeFile, unixfs.TypeDir, unixfs.TypeSymlink} {
		if t.String() == it.Type {
			l.Type = t
		}
	}
	l.Cid, err = cid.Decode(it.Cid)
	return l, err
}

// hold keeps the stored blocks below a root from garbage collection until the client hangs up. Its item says that it does.
func (s *server) hold(ctx context.Context, r *request, root cid.Cid) (any, error) {
	defer adapter.Of(s.node).HoldAsCache(root)()
	if err := r.out.item(Pin{Cid: root.String()}); err != nil {
		return nil, err
	}
	<-ctx.Done()
	return nil, ctx.Err()
}
