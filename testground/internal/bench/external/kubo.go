package external

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Kubo is one Kubo daemon and its repo. Unless Config says otherwise, it has the profile test and no routing, so it
// talks only to the peers that it is connected to. It sends its wants to all of them, whatever their addresses.
type Kubo struct {
	Binary string
	Repo   string
	On     func(start func() error) error // see process.Command
	Listen string                         // multiaddr; default: a free TCP port on loopback
	Config map[string]any                 // further configuration: "Routing.Type": "dht"
	Tied   bool                           // see process.Command

	*process.Process // of the daemon, nil until Start
	addr             string
	gateway          string
}

// KuboModule returns the folder of the module that pins Kubo with the dependencies of its release. The current folder
// must be in p2pnode's module.
func KuboModule(ctx context.Context) (string, error) {
	root, err := process.ModuleRoot(ctx)
	if err != nil {
		return "", err
	}
	return filepath.Join(root, "testground", "internal", "bench", "external", "kubo"), nil
}

// BuildKubo builds the Kubo of KuboModule into a folder, and returns its path.
func BuildKubo(ctx context.Context, dir string) (binary string, err error) {
	module, err := KuboModule(ctx)
	if err != nil {
		return "", err
	}

	binary = filepath.Join(dir, "ipfs")
	args := []string{"build", "-ldflags=-w", "-o", binary, "github.com/ipfs/kubo/cmd/ipfs"}
	_, err = process.Run(ctx, process.Command{Path: "go", Args: args, Dir: module})
	return binary, err
}

// Start makes the repo where there is none, starts the daemon, and returns when it serves.
func (n *Kubo) Start(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(n.Repo, "config")); errors.Is(err, os.ErrNotExist) {
		if err := n.init(ctx); err != nil {
			return err
		}
	}
	c := n.client([]string{"daemon"})
	c.Tied = n.Tied
	p, err := process.Start(ctx, c)
	if err != nil {
		return err
	}
	n.Process = p
	if err := n.await(ctx); err != nil {
		p.Kill()
		return err
	}
	return nil
}

func (n *Kubo) init(ctx context.Context) error {
	if _, err := n.Command(ctx, "init", "--profile", "test"); err != nil {
		return err
	}
	path := filepath.Join(n.Repo, "config")
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read Kubo's configuration: %w", err)
	}
	var config map[string]any
	if err := json.Unmarshal(text, &config); err != nil {
		return fmt.Errorf("read Kubo's configuration: %w", err)
	}
	set(config, "Routing.Type", "none")
	// By default Kubo broadcasts wants only to peers at private addresses, and finds others by routing. There is none
	// here, so it would wait for ever.
	set(config, "Internal.Bitswap.BroadcastControl.Enable", false)
	if n.Listen != "" {
		set(config, "Addresses.Swarm", []string{n.Listen})
	}
	for key, value := range n.Config {
		set(config, key, value)
	}
	if text, err = json.MarshalIndent(config, "", "  "); err == nil {
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write Kubo's configuration: %w", err)
	}
	return nil
}

// set stores a value under a dotted key such as Routing.Type.
func set(config map[string]any, key string, value any) {
	path := strings.Split(key, ".")
	for _, name := range path[:len(path)-1] {
		if _, ok := config[name].(map[string]any); !ok {
			config[name] = make(map[string]any)
		}
		config = config[name].(map[string]any)
	}
	config[path[len(path)-1]] = value
}

func (n *Kubo) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, process.ReadyMax, errors.New("not ready in time"))
	defer cancel()
	if _, err := n.Await(ctx, func(s string) bool { return s == "Daemon is ready" }); err != nil {
		return err
	}
	gateway, err := os.ReadFile(filepath.Join(n.Repo, "gateway"))
	if err != nil {
		return fmt.Errorf("read the gateway's address: %w", err)
	}
	n.gateway = strings.TrimSpace(string(gateway))
	id, err := n.Command(ctx, "id", "-f", "<addrs>")
	if err != nil {
		return err
	}
	n.addr = strings.Fields(id)[0]
	return nil
}

// Addr is a multiaddr, with the peer's ID, that others can dial.
func (n *Kubo) Addr() string { return n.addr }

// Gateway is the URL of the HTTP gateway.
func (n *Kubo) Gateway() string { return n.gateway }

// Command runs the client with args and returns what it prints.
func (n *Kubo) Command(ctx context.Context, args ...string) (string, error) {
	return process.Run(ctx, n.client(args))
}

// CommandTo runs the client with args; what it prints goes to w.
func (n *Kubo) CommandTo(ctx context.Context, w io.Writer, args ...string) error {
	c := n.client(args)
	c.Stdout = w
	_, err := process.Run(ctx, c)
	return err
}

func (n *Kubo) client(args []string) process.Command {
	env := []string{"IPFS_PATH=" + n.Repo, "IPFS_TELEMETRY=off"}
	return process.Command{Path: n.Binary, Args: args, Env: env, On: n.On}
}

// Connect dials the peer at addr.
func (n *Kubo) Connect(ctx context.Context, addr string) error {
	_, err := n.Command(ctx, "swarm", "connect", addr)
	return err
}
