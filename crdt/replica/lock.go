package replica

import "github.com/p2pnode/p2pnode/crdt/replica/internal/stored"

// ErrInUpdate means that the function passed to Update tried to edit the same document, wait
// for it or read its history. View, Get and similar reads work there, and do not show the
// function's edits.
var ErrInUpdate = stored.ErrInUpdate
