// Package rpc serves Kubo's RPC API, /api/v0, over a node. The ipfs command, the JavaScript clients and
// ipfs-cluster work with it unchanged.
//
// A request passes the guard (guard.go), is parsed against its row of the command table (command.go), and is answered
// through a call (call.go). Each other file holds one family of commands. Kubo's answers are copied field by field,
// and so are the error texts that clients compare.
//
// Invariants: the server holds only the node's public view, so a private block is absent. An answer that ends
// cleanly is complete, and what it reports is on disk, unless a call of MFS says flush=false.
//
// Sources: https://docs.ipfs.tech/reference/kubo/rpc/ and the behaviour of Kubo 0.43.
package rpc

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
)

const prefix = "/api/v0/"

// Options configure the server. The zero value asks for no credentials.
type Options struct {
	// Credentials are accepted alike. With none, every client that reaches the listener is served.
	Credentials []Credential
	// Origins are the web origins that may call, besides the listener's own and IPFS Companion's; "*" is any.
	Origins []string
	// Add holds the defaults of add.
	Add AddDefaults
	// WebRTCAddrs makes id and the swarm calls list WebRTC-direct addresses, which ipfs-http-client cannot parse.
	WebRTCAddrs bool

	// Version is this program's version.
	Version string
	// Repo is the repo's folder, for repo/stat.
	Repo string
	// Bootstrap lists the configured bootstrap peers, for config/show.
	Bootstrap []string
	// Gateway is the gateway's address, for config/show; nil if it is off.
	Gateway net.Addr

	// Logger receives errors that no client can be told; nil discards them.
	Logger *slog.Logger
}

type server struct {
	node     *node.Node // the public view
	files    *mfs.FS
	options  Options
	addr     net.Addr
	guard    guard
	commands map[string]command
	rates    rateMeter
	stopping chan struct{} // closed when shutdown begins
}

// NewServer returns the server for a listener at addr.
func NewServer(n *node.Node, addr net.Addr, o Options) *http.Server {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &server{node: n.Public(), files: mfs.New(n), options: o, addr: addr, guard: newGuard(addr, o), stopping: make(chan struct{})}
	s.commands, s.rates.at = make(map[string]command), time.Now()
	for _, family := range []map[string]command{
		s.addCommands(),
		s.readCommands(),
		s.blockCommands(),
		s.dagCommands(),
		s.pinCommands(),
		s.nodeCommands(),
		s.swarmCommands(),
		s.peeringCommands(),
		s.routingCommands(),
		s.filesCommands(),
		s.nameCommands(),
		s.pubsubCommands(),
	} {
		maps.Copy(s.commands, family)
	}
	h := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn),
	}
	h.RegisterOnShutdown(sync.OnceFunc(func() { close(s.stopping) }))
	return h
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.guard.admit(w, r) {
		return
	}
	cmd, args, found := s.find(r.URL.Path)
	if !found {
		s.refuseUnknown(w, r.URL.Path)
		return
	}
	c, err := newCall(w, r, cmd, args)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := s.context(r, cmd, c)
	defer cancel()
	defer c.obey(ctx)()
	if err = c.checkArgs(cmd); err == nil {
		err = cmd.run(ctx, c)
	}
	if err != nil && c.begun {
		s.options.Logger.Info("Kubo RPC call failed after its answer began", "call", r.URL.Path, "err", err)
	}
	c.end(err)
}

// context returns the context that a command runs under.
func (s *server) context(r *http.Request, cmd command, c *call) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(r.Context())
	if c.bool("offline", false) {
		ctx = node.LocalOnly(ctx)
	}
	if cmd.endless {
		go func() {
			select {
			case <-s.stopping:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	if c.timeout == 0 {
		return ctx, cancel
	}
	limited, stop := context.WithTimeout(ctx, c.timeout)
	return limited, func() { stop(); cancel() }
}

// find returns the command at a URL's path. Its first argument may be the path's last element, as in cat/CID.
func (s *server) find(path string) (_ command, args []string, found bool) {
	name, ok := strings.CutPrefix(path, prefix)
	if !ok {
		return command{}, nil, false
	}
	name = strings.TrimSuffix(name, "/")
	if cmd, ok := s.commands[name]; ok {
		return cmd, nil, true
	}
	i := strings.LastIndexByte(name, '/')
	if i < 0 || isKuboCommand(name) {
		return command{}, nil, false
	}
	cmd, ok := s.commands[name[:i]]
	return cmd, []string{name[i+1:]}, ok && cmd.argsMax != 0
}

// refuseUnknown tells a command of Kubo that is missing here from a mistake. The ipfs command prints no body of a 404.
func (s *server) refuseUnknown(w http.ResponseWriter, path string) {
	if name, ok := strings.CutPrefix(path, prefix); ok && isKuboCommand(name) {
		writeError(w, http.StatusNotImplemented, unsupported(fmt.Sprintf("the call %s", name)))
		return
	}
	http.Error(w, "404 page not found", http.StatusNotFound)
}
