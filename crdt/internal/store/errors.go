package store

import "errors"

// These errors are about the stored documents as a whole. Package replica exports and documents them.
var (
	ErrUnknown = errors.New("document is unknown")
	ErrName    = errors.New("unusable document name")
	ErrEmpty   = errors.New("no commit of the document has arrived yet")
	ErrClosed  = errors.New("documents are closed")
)
