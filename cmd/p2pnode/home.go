package main

import (
	"os"
	"os/user"
	"path/filepath"

	"github.com/adrg/xdg"

	"github.com/p2pnode/p2pnode/control"
)

// defaultRepo is the repo in the user's data folder. Services often run without $HOME: then
// it is in the home folder that the system knows of.
func defaultRepo() (string, error) {
	if home, err := os.UserHomeDir(); err == nil && home != "" || os.Getenv("XDG_DATA_HOME") != "" {
		return filepath.Join(xdg.DataHome, "p2pnode"), nil
	}
	below, err := filepath.Rel(xdg.Home, xdg.DataHome)
	u, unknown := user.Current()
	if err != nil || unknown != nil || !filepath.IsAbs(u.HomeDir) || u.HomeDir == filepath.Dir(u.HomeDir) {
		return "", &control.Error{Code: control.CodeNoRepo, Message: "locate the repo: the home folder is unknown",
			Hint: "set HOME, or name the repo with --repo or $" + repoVar}
	}
	return filepath.Join(u.HomeDir, below, "p2pnode"), nil
}
