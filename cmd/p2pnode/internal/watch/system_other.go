//go:build !linux

package watch

import "errors"

// inotify has no counterpart here that scales. On macOS and BSD a watcher opens every file, and on Windows a watched
// folder keeps the user from renaming those above it.
type inotify struct{}

func openInotify() (*inotify, error) { return nil, errors.New("folders are watched only on Linux") }

func (*inotify) close()                             {}
func (*inotify) add(string) (watchID, error)        { return 0, errors.ErrUnsupported }
func (*inotify) remove(watchID)                     {}
func (*inotify) read() (_ []event, _ bool, _ error) { return nil, false, errors.ErrUnsupported }

func isRemote(string) bool { return false }

type mountTable struct{}

func openMountTable() mountTable { return mountTable{} }

func (*mountTable) close()              {}
func (*mountTable) changed() bool       { return false }
func (*mountTable) below(string) string { return "" }
