//go:build !linux

package watch

import (
	"errors"

	"github.com/fsnotify/fsnotify"
)

// newWatcher refuses, since fsnotify does not scale here. On macOS and BSD it opens every file, and on Windows a watched
// folder keeps the user from renaming those above it.
func newWatcher() (*fsnotify.Watcher, error) { return nil, errors.ErrUnsupported }

func isRemote(string) bool { return false }

type mountTable struct{}

func openMountTable() mountTable { return mountTable{} }

func (*mountTable) close()              {}
func (*mountTable) changed() bool       { return false }
func (*mountTable) below(string) string { return "" }
