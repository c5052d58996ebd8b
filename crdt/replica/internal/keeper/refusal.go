package keeper

import (
	"errors"

	"github.com/p2pnode/p2pnode/crdt/internal/keep"
)

// Package replica exports and documents these errors.
var (
	ErrNoKeeper     = errors.New("no keeper")
	ErrNotServed    = errors.New("the keeper does not serve this document")
	ErrQuota        = errors.New("the keeper's quota is full")
	ErrKeeperFailed = errors.New("the keeper cannot store it")
)

// Refusal is a keeper's answer as an error.
type Refusal keep.Status

func (e Refusal) Error() string {
	switch keep.Status(e) {
	case keep.NotKeeper:
		return "the peer is not a keeper; its operator must set keep_for"
	case keep.NotServed:
		return "the keeper serves no owner of this document; its operator must add the peer ID of the document's creator, or of the owner who asks, to keep_for"
	case keep.NotMember:
		return "the keeper knows that this device is no longer a member; ask a manager for an invitation"
	case keep.NotGranted:
		return "the keeper was removed from this document; a manager can add it again"
	case keep.Dropped:
		return "the keeper's operator has dropped this document; a manager can add the keeper again, or remove it; " +
			"if it has expired in a workspace's trash, restore it and sync with a manager"
	case keep.OwnerQuota:
		return "the keeper's quota for this owner is full; its operator must raise keep_owner_quota or drop a document"
	case keep.TotalQuota:
		return "the keeper's quota is full; its operator must raise keep_quota or drop a document"
	}
	return "the keeper cannot store it; its operator finds the cause, such as a full disk, in its log"
}

func (e Refusal) Unwrap() error {
	switch keep.Status(e) {
	case keep.NotKeeper, keep.NotGranted:
		return ErrNoKeeper
	case keep.NotServed, keep.NotMember, keep.Dropped:
		return ErrNotServed
	case keep.OwnerQuota, keep.TotalQuota:
		return ErrQuota
	}
	return ErrKeeperFailed
}
