package app

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// ErrRecoveryKey means that a text is not a recovery key, or that a key is not the document's.
var ErrRecoveryKey = replica.ErrRecoveryKey

// RecoverOptions describes a recovery. A document that is on this device needs none of it.
type RecoverOptions struct {
	From []string // multiaddrs, with /p2p/ID, of members or keepers; default for a new document: Options.Keepers
	Name string   // the local name of a new document
	Lost string   // the ID of the member to remove; default: the only owner
}

// Recovery is the outcome of [Recover], as keys of devices.
type Recovery struct {
	Removed []string
	// Unreached lists the members and keepers that did not answer. They bring the lost device's edits
	// when they return. For its other work, see [Doc.LostWork].
	Unreached []string
}

// Recover makes this device the owner of a document in place of a lost one, which is removed and unlinked. It catches up
// with the members first. key is from [Doc.RecoveryKey]; doc is a local name, an ID, or any ticket of the document.
func Recover[T any](ctx context.Context, a *App, key, doc string, o RecoverOptions) (*Doc[T], Recovery, error) {
	c, err := compileRoot[T](a)
	if err != nil {
		return nil, Recovery{}, err
	}
	secret, err := replica.ParseRecoveryKey(key)
	if err != nil {
		return nil, Recovery{}, err
	}
	terms, err := a.recoveryOf(ctx, doc, o)
	if err != nil {
		return nil, Recovery{}, err
	}
	recovered, removal, err := a.node.RecoverDoc(ctx, secret, terms)
	if err != nil {
		return nil, Recovery{}, err
	}
	d, err := open[T](ctx, a, recovered, c)
	return d, Recovery{deviceKeys(removal.Removed), deviceKeys(removal.Recovery.Unreached)}, err
}

// recoveryOf turns the arguments of Recover into the replica's options: the document's ID, the peers to catch up with,
// and the lost device. Without o.From, a document that is not here is also sought at the app's keepers.
func (a *App) recoveryOf(ctx context.Context, doc string, o RecoverOptions) (terms replica.RecoverOptions, err error) {
	if t, err := replica.ParseTicket(doc); err == nil {
		terms.Doc, terms.From = t.Doc, append(t.Others, t.Peer)
	} else if terms.Doc, err = replica.ParseID(doc); err != nil {
		here, err := a.docs.Open(ctx, doc)
		if err != nil {
			return terms, err
		}
		terms.Doc = here.ID()
	}
	for _, addr := range o.From {
		p, err := parsePeer("address", addr)
		if err != nil {
			return terms, err
		}
		terms.From = append(terms.From, p)
	}
	if _, absent := a.docs.Lookup(terms.Doc); absent != nil && len(o.From) == 0 {
		terms.From = append(terms.From, a.keepers...)
	}
	terms.Name = o.Name
	if o.Lost != "" {
		terms.Lost, err = parseMember(o.Lost)
	}
	return terms, err
}

// ListRecoverable asks the member or keeper at a multiaddr for the IDs of its documents that have this recovery key.
func (a *App) ListRecoverable(ctx context.Context, key, from string) (docs []string, _ error) {
	secret, err := replica.ParseRecoveryKey(key)
	if err != nil {
		return nil, err
	}
	p, err := parsePeer("address", from)
	if err != nil {
		return nil, err
	}
	ids, err := a.docs.ListRecoverable(ctx, secret, p)
	for _, id := range ids {
		docs = append(docs, id.String())
	}
	return docs, err
}

// LostWork is the work of a lost device that stays void after its recovery: its changes of members, edits whose key no
// writer has, and what release 0.6.0 has left void.
type LostWork struct {
	Edits   int
	Removed []string // the keys of the devices that it had removed or demoted, which have their roles back
	Invited []string // the cards of the members that it had invited or promoted, for [Doc.InviteCard]
}

// LostWork returns the work that awaits an owner's [Doc.Reapply]. It can arrive with any change.
func (d *Doc[T]) LostWork(ctx context.Context) (LostWork, error) {
	return lostWorkOf(d.doc.LostWork(ctx))
}

// Reapply makes the edits and removals of [Doc.LostWork] again, and returns that work. The recovery key may be "" once
// a writer that has the work has synced.
func (d *Doc[T]) Reapply(ctx context.Context, key string) (LostWork, error) {
	secret, err := parseOptionalKey(key)
	if err != nil {
		return LostWork{}, err
	}
	return lostWorkOf(d.doc.Reapply(ctx, replica.ReapplyOptions{Key: secret}))
}

// parseOptionalKey returns nil for "".
func parseOptionalKey(text string) (*replica.RecoveryKey, error) {
	if text == "" {
		return nil, nil
	}
	key, err := replica.ParseRecoveryKey(text)
	return &key, err
}

// privateOptions names the recovery key of a new document or workspace. The secret is "" with Options.Recovery.
func (a *App) privateOptions() (_ replica.PrivateOptions, secret string) {
	if a.recovery != nil {
		return replica.PrivateOptions{Recovery: *a.recovery}, ""
	}
	key := replica.NewRecoveryKey()
	return replica.PrivateOptions{Recovery: key.Card()}, key.String()
}

func lostWorkOf(w crdt.LostWork, err error) (LostWork, error) {
	work := LostWork{Edits: len(w.Edits), Removed: deviceKeys(w.Removed)}
	for _, m := range w.Invited {
		if !m.Keeper {
			work.Invited = append(work.Invited, m.Card.String())
		}
	}
	return work, err
}

func deviceKeys(devices []crdt.Device) (keys []string) {
	for _, m := range devices {
		keys = append(keys, m.Card.Device.String())
	}
	return keys
}
