// Package docerr holds the errors that package replica shares with the packages below it, which cannot import it.
package docerr

import "errors"

// Package replica exports and documents these errors.
var (
	ErrUnknown     = errors.New("document is unknown")
	ErrName        = errors.New("unusable document name")
	ErrClosed      = errors.New("documents are closed")
	ErrOffline     = errors.New("documents are offline")
	ErrEmpty       = errors.New("no commit of the document has arrived yet")
	ErrUnreachable = errors.New("no other member of the document is reachable")
	ErrLinked      = errors.New("this device is already linked")
)
