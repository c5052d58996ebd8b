package kubo

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/p2pnode/p2pnode/kubo/internal/rpc"
	"github.com/p2pnode/p2pnode/node"
)

// ServerOptions configure the RPC API. The zero value asks for no credentials.
type ServerOptions struct {
	// Credentials have the forms of Kubo's --api-auth: "bearer:TOKEN", "basic:USER:PASSWORD" or "basic:BASE64".
	// With none, every client that reaches the listener is served: see [IsLocal].
	Credentials []string
	// Origins are the web origins that may call, besides the listener's own and IPFS Companion's; "*" is any.
	Origins []string
	// Add stands for Kubo's Import settings. Each is OPTION=VALUE, and applies unless a call of add has that option.
	Add []string
	// WebRTCAddrs makes id and the swarm calls list WebRTC-direct addresses, which ipfs-http-client cannot parse.
	WebRTCAddrs bool

	Version   string   // of the program
	Repo      string   // the repo's folder, for repo/stat
	Bootstrap []string // for config/show
	Gateway   net.Addr // for config/show; nil if it is off

	// Logger receives errors that no client can be told; nil discards them.
	Logger *slog.Logger
}

// Check returns the first invalid option's error, which quotes no credential.
func (o ServerOptions) Check() error {
	_, err := o.parse()
	return err
}

func (o ServerOptions) parse() (rpc.Options, error) {
	parsed := rpc.Options{Origins: o.Origins, Add: o.Add, WebRTCAddrs: o.WebRTCAddrs,
		Version: o.Version, Repo: o.Repo, Bootstrap: o.Bootstrap, Gateway: o.Gateway, Logger: o.Logger}
	for _, text := range o.Credentials {
		c, err := rpc.ParseCredential(text)
		if err != nil {
			return parsed, err
		}
		parsed.Credentials = append(parsed.Credentials, c)
	}
	for _, text := range o.Add { // each alone, since a call may override some of them
		if _, err := (rpc.AddDefaults{text}).Profile(); err != nil {
			return parsed, err
		}
	}
	return parsed, nil
}

// NewServer returns the server of /api/v0 for a listener at addr.
func NewServer(n *node.Node, addr net.Addr, o ServerOptions) (*http.Server, error) {
	parsed, err := o.parse()
	if err != nil {
		return nil, fmt.Errorf("serve the Kubo RPC API: %w", err)
	}
	return rpc.NewServer(n, addr, parsed), nil
}

// Listen listens on "host:port", where an empty host is loopback, or on "unix:PATH". The socket is open to the
// process's user and group.
func Listen(addr string) (net.Listener, error) { return rpc.Listen(addr) }

// IsLocal reports whether only this machine can reach a listener at addr.
func IsLocal(addr net.Addr) bool { return rpc.IsLocal(addr) }
