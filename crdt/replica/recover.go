package replica

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recovery"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
)

// RecoverOptions describes a recovery. Doc is required.
type RecoverOptions struct {
	Doc commit.ID
	// From are members or keepers that have the document. Without any, it must be here, as after Import.
	From []peer.AddrInfo
	// Name is the local name of a new document; "" for none.
	Name string
	// Lost is the key of the device or person to remove. Default: the owner, if all owners are of one person.
	Lost commit.Author
	RemoveOptions
}

// Recovery is the part of a [Removal] that concerns a recovery.
type Recovery struct {
	// Reached counts the devices that have sent their commits first.
	Reached int
	// Unreached lists the members and keepers that have not. The lost device's edits take effect
	// when they return with them. For its other work, see [Doc.LostWork].
	Unreached []crdt.Device
	// Unlinked lists the lost devices that were linked to this one, and Remains the documents that still have them.
	Unlinked []commit.Author
	Remains  []*Doc
}

// errNoRecoveryKey refuses a recovery key for a document of version 1.
var errNoRecoveryKey = fmt.Errorf("only a private document has a recovery key: %w", crdt.ErrVersion)

// Recover makes this device an owner of a private document in place of a lost or stolen one. It needs no role: the
// recovery key catches up with the members and keepers that answer, signs the removal and the grant, replaces the
// document's key, and supplies this device with the earlier ones. The key is not stored. Recover then syncs for up to
// five seconds, and unlinks the lost device. With the index of a workspace it recovers all documents that it can fetch:
// see [Workspace.Pending].
//
// The error is [ErrRecoveryKey] for another document's key, and [crdt.ErrMember] if the lost device is ambiguous or may
// have this device's key. A repeated recovery with an earlier cut voids more. In a workspace the cut is as in
// [WorkspaceRemoveOptions], and needs Lost.
func (r *Replica) Recover(ctx context.Context, key RecoveryKey, o RecoverOptions) (_ *Doc, removal Removal, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, removal, err
	}
	defer admitted.End(&err)
	heard := make(recovery.Answers)
	d, err := r.fetchAs(ctx, key, o, heard)
	if err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	target := recovery.Target{Lost: o.Lost, Device: o.Device, Cut: o.Cut}
	var cut spaces.Cut
	if w := d.place.Indexed(); w != nil && len(o.Cut) > 0 {
		if o.Lost == (commit.Author{}) {
			return nil, removal, fmt.Errorf("recover %s: a cut in a workspace needs the key of the lost device: %w", o.Doc, crdt.ErrMember)
		}
		if cut, target.Cut, err = cutIn(ctx, w, o.Lost, o.RemoveOptions); err != nil {
			return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
		}
	}

	e, err := d.place.Recovery().Recover(ctx, key.signing(), target, r.Card())
	if err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	removal = removalOf(e)
	removal.Recovery = Recovery{Reached: heard.Count(), Unreached: heard.Silent(e.Staying, r.author)}

	for _, p := range o.From {
		d.members.IntroduceMember(ctx, clonePeer(p))
	}
	d.members.SyncBriefly(ctx)
	if w := d.place.Indexed(); w != nil {
		if err := settleRecovered(ctx, w, key, o, cut); err != nil {
			return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
		}
	}
	if err := r.unlinkLost(ctx, &removal, o.Lost); err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	return d.Doc, removal, nil
}

// settleRecovered carries a recovery from the index into the documents, with its cut unless that is nil.
func settleRecovered(ctx context.Context, w *spaces.Workspace, key RecoveryKey, o RecoverOptions, cut spaces.Cut) error {
	if _, err := w.Settle(ctx, spaces.SettleOptions{Key: key.signing()}); err != nil || cut == nil {
		return err
	}
	_, err := w.CutAll(ctx, cut, o.Lost, o.Device, key.signing()) // the key outranks everybody
	return err
}
