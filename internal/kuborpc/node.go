package kuborpc

import (
	"context"
	"encoding/base64"
	"runtime"

	"github.com/libp2p/go-libp2p/core/crypto"
)

// kuboVersion is the release whose API is served. Clients choose their encodings by it, and need bare semver.
const kuboVersion = "0.43.0"

// repoVersion is the repo format of kuboVersion.
const repoVersion = "18"

func (s *server) nodeCommands() map[string]command {
	return map[string]command{
		"version": {run: s.version},
		"id":      {run: s.id},
	}
}

func (s *server) version(_ context.Context, c *call) error {
	return c.reply(struct{ Version, Commit, Repo, System, Golang string }{
		kuboVersion, "p2pnode-" + s.options.Version, repoVersion, runtime.GOARCH + "/" + runtime.GOOS, runtime.Version(),
	})
}

func (s *server) id(_ context.Context, c *call) error {
	var key []byte
	if public, err := s.node.ID().ExtractPublicKey(); err == nil {
		key, _ = crypto.MarshalPublicKey(public)
	}
	return c.reply(struct {
		ID, PublicKey string
		Addresses     []string
	}{s.node.ID().String(), base64.StdEncoding.EncodeToString(key), s.node.Addrs()})
}
