package reach

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Ways of reaching a peer.
const (
	Direct  = "direct"
	Punched = "punched"
	Relayed = "relayed"
)

// software is one of the programs that are compared.
type software interface {
	// atStreet makes a daemon for a public address.
	atStreet(h *netns.Host, relay bool) external.Daemon
	// atHome makes a daemon that bootstraps from the public peer's addresses.
	atHome(h *netns.Host, street []string) external.Daemon
	// join does the manual steps that a home's daemon needs after its start.
	join(ctx context.Context, d external.Daemon, street []string) error
	// add adds a file, and returns when others can find it.
	add(ctx context.Context, d external.Daemon, path string) (cid string, err error)
	// how says how d is connected to a peer.
	how(ctx context.Context, d external.Daemon, id string) (string, error)
}

// software returns a program, set up for the network of the public peer's program.
func (b Bench) software(program, street, dir string) (software, error) {
	switch binary := b.Binaries[program]; {
	case program == Ours && street == Kubo:
		return ours{binary, dir, "ipfs"}, nil
	case program == Ours:
		return ours{binary, dir, "testground"}, nil
	case program == Kubo:
		return kubo{binary, dir}, nil
	}
	return nil, fmt.Errorf("program %q, want %s or %s", program, Ours, Kubo)
}

const port = 4101

// listen are the addresses of a daemon on an IP address.
func listen(ip string) []string {
	return []string{fmt.Sprintf("/ip4/%s/tcp/%d", ip, port), fmt.Sprintf("/ip4/%s/udp/%d/quic-v1", ip, port)}
}

const anyIP = "0.0.0.0"

// addrs are those of a daemon at a public address, each with its ID.
func addrs(h *netns.Host, d external.Daemon) []string {
	list := listen(h.Addr().String())
	for i := range list {
		list[i] += "/p2p/" + idOf(d)
	}
	return list
}

// idOf is the peer ID of a daemon.
func idOf(d external.Daemon) string { return d.Addr()[strings.LastIndexByte(d.Addr(), '/')+1:] }

func repo(dir string, h *netns.Host) string { return filepath.Join(dir, "repo-"+h.Addr().String()) }

// ours is p2pnode.
type ours struct{ binary, dir, network string }

func (o ours) daemon(h *netns.Host, ip string, args ...string) external.Daemon {
	at := listen(ip)
	return &process.P2PNode{Binary: o.binary, Repo: repo(o.dir, h), On: h.Do, Tied: true, Listen: at[0], Args: append([]string{"--listen", at[1], "--network", o.network}, args...)}
}

func (o ours) atStreet(h *netns.Host, relay bool) external.Daemon {
	return o.daemon(h, h.Addr().String(), fmt.Sprintf("--relay=%t", relay))
}

func (o ours) atHome(h *netns.Host, street []string) external.Daemon {
	var args []string
	for _, a := range street {
		args = append(args, "--bootstrap", a)
	}
	return o.daemon(h, anyIP, args...)
}

func (o ours) join(context.Context, external.Daemon, []string) error { return nil }

func (o ours) add(ctx context.Context, d external.Daemon, path string) (string, error) {
	out, err := d.Command(ctx, "add", "-q", path)
	if err != nil {
		return "", err
	}
	cid := external.LastLine(out)
	_, err = d.Command(ctx, "provide", cid)
	return cid, err
}

func (o ours) how(ctx context.Context, d external.Daemon, id string) (string, error) {
	out, err := d.Command(ctx, "peers", "ls", "--json")
	if err != nil {
		return "", err
	}
	var list struct {
		Peers []struct{ ID, Path string }
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		return "", fmt.Errorf("read peers: %w", err)
	}
	for _, p := range list.Peers {
		if p.ID == id {
			return p.Path, nil
		}
	}
	return "", nil
}

// kubo is Kubo with the setup that it needs between two homes: a static relay.
type kubo struct{ binary, dir string }

func (k kubo) daemon(h *netns.Host, ip string, config map[string]any) external.Daemon {
	for key, value := range map[string]any{
		"Addresses.Swarm": listen(ip), "Internal.Bitswap.BroadcastControl.Enable": true,
		"AutoConf.Enabled": false, "DNS.Resolvers": map[string]string{}, "Ipns.DelegatedPublishers": []string{},
		"Routing.DelegatedRouters": []string{}, "Swarm.DisableNatPortMap": true,
	} {
		config[key] = value
	}
	return &external.Kubo{Binary: k.binary, Repo: repo(k.dir, h), On: h.Do, Tied: true, Config: config}
}

func (k kubo) atStreet(h *netns.Host, relay bool) external.Daemon {
	return k.daemon(h, h.Addr().String(), map[string]any{
		"Routing.Type": "dhtserver", "Swarm.RelayService.Enabled": relay, "AutoNAT.ServiceMode": "enabled",
		"Internal.Libp2pForceReachability": "public",
	})
}

func (k kubo) atHome(h *netns.Host, street []string) external.Daemon {
	return k.daemon(h, anyIP, map[string]any{
		"Routing.Type": "dht", "Swarm.RelayClient.Enabled": true, "Swarm.RelayClient.StaticRelays": street[:1], "Swarm.EnableHolePunching": true,
	})
}

// join connects by hand. A Kubo that bootstraps by itself dials before it listens in half of its starts, and then never
// punches a hole.
func (k kubo) join(ctx context.Context, d external.Daemon, street []string) error {
	_, err := d.Command(ctx, "swarm", "connect", street[len(street)-1])
	if err != nil { // where there is no UDP
		_, err = d.Command(ctx, "swarm", "connect", street[0])
	}
	return err
}

func (k kubo) add(ctx context.Context, d external.Daemon, path string) (string, error) {
	out, err := d.Command(ctx, "add", "-Q", "--cid-version", "1", path)
	if err != nil {
		return "", err
	}
	cid := external.LastLine(out)
	_, err = d.Command(ctx, "routing", "provide", cid)
	return cid, err
}

func (k kubo) how(ctx context.Context, d external.Daemon, id string) (string, error) {
	out, err := d.Command(ctx, "swarm", "peers")
	if err != nil {
		return "", err
	}
	how := ""
	for line := range strings.Lines(out) {
		switch {
		case !strings.Contains(line, id):
		case !strings.Contains(line, "/p2p-circuit"):
			return Direct, nil // Kubo does not report whether it punched a hole
		default:
			how = Relayed
		}
	}
	return how, nil
}
