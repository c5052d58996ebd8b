package main

import (
	"context"
	"os"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/node"
)

// openDenying is openLocal with the daemon's denylists. It prints the warnings that the daemon would log.
func (a *app) openDenying(ctx context.Context, o node.Options) (*backend, error) {
	if c, err := config.Load(o.Repo); err == nil { // storageMax warns of an invalid configuration
		for _, path := range c.Denylists {
			if _, err := os.Stat(path); err != nil { // a backup must open on another machine
				a.warn("skipped a denylist: %v", err)
			} else {
				o.Denylists = append(o.Denylists, path)
			}
		}
	}
	b, err := openLocal(ctx, o)
	if err != nil {
		return nil, err
	}
	for _, warning := range b.node.DenylistWarnings() {
		a.warn("%s", warning)
	}
	return b, nil
}
