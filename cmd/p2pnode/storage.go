package main

import (
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
)

// storageMax is the limit for commands that work on the repo itself. An invalid configuration is no reason
// for them to fail, but costs the limit.
func (a *app) storageMax(dir string) int64 {
	c, err := config.Load(dir)
	if err != nil {
		a.note("ignoring the invalid configuration, including storage_max: %v", err)
		return 0
	}
	return c.StorageBytes()
}
