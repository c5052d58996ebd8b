package main

import (
	"github.com/p2pnode/p2pnode/internal/config"
)

// storageMax is the limit for commands that work on the repo itself. What is wrong with the configuration
// is no reason for them to fail: daemon and config tell of it.
func storageMax(dir string) int64 {
	c, err := config.Load(dir)
	if err != nil {
		return 0
	}
	return c.StorageBytes()
}
