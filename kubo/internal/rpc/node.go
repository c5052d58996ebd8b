package rpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"runtime"
	"strings"

	"github.com/ipfs/go-cid"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// kuboVersion is the release whose API is served. Clients choose their encodings by it, and need bare semver.
	kuboVersion = "0.43.0"
	// repoVersion is the repo format of kuboVersion.
	repoVersion = "18"
)

// nodeCommands are the calls about the node and its repo.
func (s *server) nodeCommands() map[string]command {
	stat := command{run: s.repoStat, bools: "size-only|s"}
	return map[string]command{
		"version":      {run: s.version},
		"diag/healthy": {run: s.healthy},
		"config":       {run: s.configGet, arg: "key", argsMin: 1, argsMax: 2},
		"config/show":  {run: s.configShow},
		"repo/stat":    stat,
		"stats/repo":   stat,
		"repo/gc":      {run: s.repoGC, bools: "silent"},
		"repo/ls":      {run: s.refsLocal},
		"repo/verify":  {run: s.repoVerify},
		"repo/version": {run: func(_ context.Context, c *call) error { return c.reply(struct{ Version string }{repoVersion}) }},
	}
}

func (s *server) version(_ context.Context, c *call) error {
	return c.reply(struct{ Version, Commit, Repo, System, Golang string }{
		kuboVersion, "p2pnode-" + s.options.Version, repoVersion, runtime.GOARCH + "/" + runtime.GOOS, runtime.Version(),
	})
}

// healthy is the liveness check that Kubo's container calls. A node without peers or disk space passes, since it
// should not be restarted.
func (s *server) healthy(_ context.Context, c *call) error {
	if notify.Closed(s.stopping) {
		return errors.New("the daemon is shutting down")
	}
	if err := s.node.Ready(); errors.Is(err, node.ErrClosed) {
		return err
	}
	return c.reply("ok")
}

type repoStat struct {
	RepoSize, StorageMax, NumObjects int64
	RepoPath, Version                string
}

// size returns the repo's size. StorageMax is what it can really grow to, since ipfs-cluster places pins by the difference.
func (s *server) size() repoStat {
	store := s.node.Stats().Store
	if store == nil {
		return repoStat{StorageMax: math.MaxInt64}
	}
	stat := repoStat{RepoSize: store.TakenBytes, StorageMax: math.MaxInt64, NumObjects: store.Blocks}
	if store.FreeBytes >= 0 {
		stat.StorageMax = store.TakenBytes + store.FreeBytes
	}
	if store.SizeMax > 0 {
		stat.StorageMax = min(stat.StorageMax, store.SizeMax)
	}
	return stat
}

func (s *server) repoStat(_ context.Context, c *call) error {
	stat := s.size()
	stat.RepoPath, stat.Version = s.options.Repo, "fs-repo@"+repoVersion
	if c.bool("size-only", false) {
		stat = repoStat{RepoSize: stat.RepoSize, StorageMax: stat.StorageMax}
	}
	return c.reply(stat)
}

// repoGC answers after the collection, so that a slow client cannot hold up the writers that wait for its end.
func (s *server) repoGC(ctx context.Context, c *call) error {
	var removed []cid.Cid
	_, err := adapter.Of(s.node).GCEach(ctx, func(id cid.Cid) { removed = append(removed, id) })
	if err != nil {
		return s.withhold(ctx, "gc", err)
	}
	for i := 0; err == nil && !c.bool("silent", false) && i < len(removed); i++ {
		err = c.emit(struct{ Key link }{link{asRaw(removed[i]).String()}})
	}
	return err
}

// repoVerify reports only counts, because a damaged block may be private.
func (s *server) repoVerify(ctx context.Context, c *call) error {
	res, err := s.node.Verify(ctx, node.VerifyOptions{})
	if err != nil {
		return s.withhold(ctx, "verify", err)
	}
	if bad := res.Corrupt - res.Repaired + res.Missing; bad > 0 {
		return fmt.Errorf("verify complete, %d blocks are corrupt or missing; for their names, run: p2pnode verify", bad)
	}
	return c.emit(struct {
		Msg      string
		Progress int64
	}{fmt.Sprintf("verify complete, %d blocks validated.", res.Blocks), 0})
}

// withhold logs the error of a command that walks all roots, since it may name a share, and returns one for the client.
func (s *server) withhold(ctx context.Context, command string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, node.ErrCollecting) {
		return node.ErrCollecting
	}
	s.options.Logger.Warn("Kubo RPC call failed", "like", "p2pnode "+command, "err", err)
	return fmt.Errorf("cannot check the repo's roots; for the cause, see the daemon's log or run: p2pnode %s", command)
}

// config returns those of Kubo's settings that clients read, as they hold here. It has no secret.
func (s *server) config(ctx context.Context) (map[string]any, error) {
	self, err := s.node.Identify(ctx, s.node.ID())
	type section = map[string]any
	return section{
		"Identity":  section{"PeerID": s.node.ID().String()},
		"Addresses": section{"API": multiaddrOf(s.addr), "Gateway": multiaddrOf(s.options.Gateway), "Swarm": append([]string{}, self.Listen...)},
		"Bootstrap": append([]string{}, s.options.Bootstrap...),
		"Datastore": section{"StorageMax": fmt.Sprintf("%dB", s.size().StorageMax)},
		"Import":    section{"CidVersion": 0, "UnixFSRawLeaves": false, "UnixFSChunker": "size-262144", "HashFunction": "sha2-256"},
		"Pinning":   section{"RemoteServices": section{}},
	}, err
}

func multiaddrOf(addr net.Addr) string {
	if addr == nil {
		return ""
	}
	a, err := manet.FromNetAddr(addr)
	if err != nil {
		return ""
	}
	return a.String()
}

func (s *server) configShow(ctx context.Context, c *call) error {
	config, err := s.config(ctx)
	if err != nil {
		return err
	}
	return c.reply(config)
}

func (s *server) configGet(ctx context.Context, c *call) error {
	if len(c.args) > 1 {
		return unsupported("changing settings by RPC, only by p2pnode config set")
	}
	config, err := s.config(ctx)
	if err != nil {
		return err
	}
	var value any = config
	for name := range strings.SplitSeq(c.args[0], ".") {
		section, _ := value.(map[string]any)
		value = section[name]
		if value == nil {
			return unsupported(fmt.Sprintf("the setting %.100q", c.args[0]))
		}
	}
	return c.reply(struct {
		Key   string
		Value any
	}{c.args[0], value})
}
