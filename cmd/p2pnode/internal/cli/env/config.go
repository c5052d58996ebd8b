package env

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
)

// configOrDefault replaces an invalid configuration, of which StorageMax warns, by the default. A failure of the system
// is an error instead: the command would silently use another profile, or go without its denylists.
func configOrDefault(dir string) (*config.Config, error) {
	c, err := config.Load(dir)
	if err == nil {
		return c, nil
	}
	for _, failure := range []error{syscall.EIO, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, failure) {
			return nil, fmt.Errorf("read the configuration: %w", err)
		}
	}
	return config.Default(), nil
}
