package stored

import (
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// NameSizeMax is the maximum length of a document's name in bytes.
const NameSizeMax = 255

// CheckName returns an ErrName that says why no document can have this name, or nil.
func CheckName(name string) error {
	// A listing checks thousands of names, so a valid one costs neither a message nor a regular expression.
	c, _ := cid.Decode(name)
	_, isID := commit.IDOf(c)
	mayHoldTicket := strings.Contains(strings.ToLower(name), string(ticket.Document))
	switch {
	case len(name) > NameSizeMax:
		return fmt.Errorf("it is longer than %d bytes: %w", NameSizeMax, store.ErrName)
	case strings.ContainsAny(name, "/\n\x00"):
		return fmt.Errorf("it contains a slash, a newline or a NUL byte: %w", store.ErrName)
	case isID:
		return fmt.Errorf("it looks like a document's ID: %w", store.ErrName)
	case mayHoldTicket && ticket.Document.Hide(name) != name:
		return fmt.Errorf("it contains a ticket: %w", store.ErrName)
	}
	return nil
}

// ParseID parses the ID of a document or commit, which is a CID.
func ParseID(text string) (commit.ID, error) {
	c, err := cid.Decode(text)
	if err != nil {
		return commit.ID{}, fmt.Errorf("read document ID %q: %w", ticket.Document.Hide(text), err)
	}
	id, ok := commit.IDOf(c)
	if !ok {
		return commit.ID{}, fmt.Errorf("read document ID %q: the CID is not a commit's: %w", ticket.Document.Hide(text), store.ErrUnknown)
	}
	return id, nil
}
