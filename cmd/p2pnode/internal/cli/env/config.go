package env

import (
	"fmt"
	"os"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// configOrDefault replaces an invalid configuration, which StorageMax has let pass, by the default. A failure of the system
// is an error instead: the command would silently use another profile.
func configOrDefault(dir string) (*config.Config, error) {
	c, err := config.Load(dir)
	if err == nil {
		return c, nil
	}
	if isSystemFailure(err) {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	return config.Default(), nil
}

// configuredDenylists returns the denylists that the settings name and this machine has, and warns of the others.
func (a *Env) configuredDenylists(dir string) ([]string, error) {
	named, err := config.LoadDenylists(dir)
	if isSystemFailure(err) {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	if err != nil {
		a.Warn("skipped the configured denylists: %v", err)
	}
	var present []string
	for _, path := range named {
		if _, err := os.Stat(path); err != nil { // a backup must open on another machine
			a.Warn("skipped a denylist: %v", err)
			continue
		}
		present = append(present, path)
	}
	return present, nil
}

func isSystemFailure(err error) bool {
	return errno.Is(err, errno.BadDevice) || errno.Is(err, errno.Exhausted)
}
