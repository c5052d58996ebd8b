// Package privateurl gives players and browsers on this machine an address for one root, which may be private:
//
//	http://127.0.0.1:PORT/SECRET/
//
// The port is not the gateway's, so a proxy in front of the gateway cannot reach it, nor log a secret.
//
// Invariant: a secret reaches only its root. It exists only in memory, and ends with the share that it was made for.
package privateurl

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// addressesMax is how many addresses work at a time. Each has a handler with its caches.
const addressesMax = 1024

// Options configure a Server. All are required.
type Options struct {
	// Handler makes the handler of a root that is read from a view of the node, as gateway.NewPrivate does.
	Handler func(*node.Node, gateway.Root) (http.Handler, error)
	// Clients limits the connections.
	Clients *connlimit.Budget
}

// Server issues addresses and serves them. It listens from the first one on, and must be closed.
type Server struct {
	node    *node.Node
	options Options

	mu        sync.Mutex   // guards the following fields
	server    *http.Server // nil while it does not listen
	origin    string
	addresses map[digest]*address
}

// A digest stands for a secret, so that the time of a lookup tells nothing about it.
type digest [sha256.Size]byte

func digestOf(secret string) digest { return sha256.Sum256([]byte(secret)) }

type address struct {
	secret  string
	root    gateway.Root
	share   node.Share // with which it ends; zero if the root is no share of this node
	view    *node.Node
	handler http.Handler
}

// New returns a Server for the content of a node.
func New(n *node.Node, o Options) *Server {
	return &Server{node: n, options: o, addresses: make(map[digest]*address)}
}

// Issue returns the address of a path, the same as long as that works. A folder's ends with a slash, and a file's with
// its name, which defaults to that in the path or the share. A live share stands for its newest version.
func (s *Server) Issue(ctx context.Context, at unixfs.Path, name string) (string, error) {
	share, err := adapter.Of(s.node).FindShare(ctx, at.Root)
	if errors.Is(err, node.ErrNotShared) {
		share = node.Share{}
	} else if err != nil {
		return "", err
	}
	at.Root = cmp.Or(share.Version, at.Root)

	if err := s.node.CheckPath(at); err != nil {
		return "", err
	}
	view := s.node
	if !share.Cid.Defined() { // the links of any other root may be a stranger's
		view = adapter.Of(s.node).Below(ctx, at.Root)
	}
	link, err := unixfs.Resolve(ctx, view.Session(ctx), at)
	if err != nil {
		return "", err
	}
	a := &address{secret: rand.Text(), root: gateway.Root{Path: at}, share: share, view: view}
	if link.Type != unixfs.TypeDir {
		a.root.FileName = fileName(name, at, share)
	}

	s.dropEnded(ctx, at)
	return s.add(a)
}

// fileName returns one segment of a path.
func fileName(chosen string, at unixfs.Path, share node.Share) string {
	name := path.Base(path.Join("/", cmp.Or(chosen, path.Join(at.Segments...), share.Name)))
	if name == "/" {
		return "file"
	}
	return name
}

// dropEnded forgets the addresses of a root whose share has ended, so that a new share gets a new secret.
func (s *Server) dropEnded(ctx context.Context, at unixfs.Path) {
	var same []string
	s.mu.Lock()
	for _, a := range s.addresses {
		if a.root.Path.Root == at.Root {
			same = append(same, a.secret)
		}
	}
	s.mu.Unlock()

	for _, secret := range same {
		s.find(ctx, secret)
	}
}

// add makes an address work, unless an equal one does, and returns its URL.
func (s *Server) add(a *address) (_ string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.addresses {
		sameRoot := other.root.Path.String() == a.root.Path.String() && other.root.FileName == a.root.FileName
		sameRights := (other.view == s.node) == (a.view == s.node)
		if sameRoot && sameRights && other.share.Cid == a.share.Cid {
			return s.urlOf(other), nil
		}
	}
	if len(s.addresses) == addressesMax {
		return "", &control.Error{Code: control.CodeUsage, Message: fmt.Sprintf("make an address: %d are in use", addressesMax),
			Hint: "end them all with p2pnode url --end"}
	}

	if a.handler, err = s.options.Handler(a.view, a.root); err != nil {
		return "", err
	}
	if err := s.listen(); err != nil {
		return "", err
	}
	s.addresses[digestOf(a.secret)] = a
	return s.urlOf(a), nil
}

// urlOf needs s.mu.
func (s *Server) urlOf(a *address) string {
	return s.origin + "/" + a.secret + "/" + url.PathEscape(a.root.FileName)
}

// listen starts the server, unless it runs. s.mu is held.
func (s *Server) listen() error {
	if s.server != nil {
		return nil
	}
	l, err := gateway.ListenFixed("127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("make an address: %w", err)
	}
	s.server = gateway.Server(s)
	s.origin = "http://" + l.Addr().String()
	go s.server.Serve(s.options.Clients.Limit(s.server, gateway.WrapListener(l))) // until Close
	return nil
}

// find returns the address with a secret, or nil. It forgets one whose share has ended, even if the same content was
// shared again since.
func (s *Server) find(ctx context.Context, secret string) *address {
	s.mu.Lock()
	a := s.addresses[digestOf(secret)]
	s.mu.Unlock()
	if a == nil || !a.share.Cid.Defined() {
		return a
	}

	now, err := adapter.Of(s.node).FindShare(ctx, a.share.Cid)
	if err == nil && now.Created.Equal(a.share.Created) {
		return a
	}
	if err == nil || errors.Is(err, node.ErrNotShared) {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.addresses, digestOf(secret))
	}
	return nil
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "private, no-store")
	w.Header().Set("Referrer-Policy", "no-referrer")

	secret, rest, hasSlash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	a := s.find(r.Context(), secret)
	switch {
	case a == nil:
		http.Error(w, "this address is unknown or has ended: p2pnode url prints a new one", http.StatusNotFound)
	case !hasSlash: // relative links need it
		http.Redirect(w, r, (&url.URL{Path: "/" + secret + "/", RawQuery: r.URL.RawQuery}).String(), http.StatusTemporaryRedirect)
	default:
		prefix := "/" + secret
		if strings.HasPrefix(rest, "/") { // a script has appended "/name" to a folder's address
			prefix += "/"
		}
		http.StripPrefix(prefix, a.handler).ServeHTTP(w, r)
	}
}

// Close ends all addresses, and aborts their responses. Issue may be called again.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.addresses)
	if s.server == nil {
		return nil
	}
	server := s.server
	s.server = nil
	return server.Close()
}
