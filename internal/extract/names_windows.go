package extract

import (
	"errors"
	"path/filepath"
	"strings"
)

// checkSystemName refuses what Windows takes for devices, streams or paths.
func checkSystemName(name string) error {
	if strings.ContainsAny(name, `\:*?"<>|`) || strings.TrimRight(name, " .") != name || !filepath.IsLocal(name) {
		return errors.New("name is reserved on Windows")
	}
	return nil
}

// checkSystemTarget refuses targets of links that Windows takes for more than names and slashes.
func checkSystemTarget(target string) error {
	if strings.ContainsAny(target, `\:`) {
		return errors.New("target is a path of Windows")
	}
	return nil
}
