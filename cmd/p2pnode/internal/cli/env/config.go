package env

import (
	"fmt"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// configOrDefault replaces an invalid configuration, of which StorageMax warns, by the default. A failure of the system
// is an error instead: the command would silently use another profile, or go without its denylists.
func configOrDefault(dir string) (*config.Config, error) {
	c, err := config.Load(dir)
	if err == nil {
		return c, nil
	}
	if errno.Is(err, errno.BadDevice) || errno.Is(err, errno.Exhausted) {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	return config.Default(), nil
}
