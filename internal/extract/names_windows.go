package extract

import (
	"errors"
	"strings"
)

// checkSystemTarget refuses targets of links that Windows takes for more than names and slashes.
func checkSystemTarget(target string) error {
	if strings.ContainsAny(target, `\:`) {
		return errors.New("target is a Windows path")
	}
	return nil
}
