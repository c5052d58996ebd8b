package keep

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The records are JSON. All but a drop can be derived from the documents again, so an unreadable one is skipped.
//
//	/crdt/keeper/accounts/<doc>            accountRecord
//	/crdt/keeper/attachments/<doc>/<root>  bytes charged
//	/crdt/keeper/notices/<doc>             []Notice
//	/crdt/keeper/touch                     see Touch
const (
	accountsPrefix    = "/crdt/keeper/accounts"
	attachmentsPrefix = "/crdt/keeper/attachments"
	noticesPrefix     = "/crdt/keeper/notices"
	touchKey          = "/crdt/keeper/touch"
)

// attachmentSizeMax bounds the size that a writer may declare, in bytes, so that sums cannot overflow.
const attachmentSizeMax = 1 << 46

type accountRecord struct {
	Owner   []byte `json:"owner,omitempty"`
	Proven  int    `json:"proven,omitempty"`
	Dropped bool   `json:"dropped,omitempty"`
}

func docKey(prefix string, doc commit.ID) ds.Key { return ds.RawKey(prefix + "/" + doc.String()) }

func attachmentKey(doc commit.ID, root cid.Cid) ds.Key {
	return docKey(attachmentsPrefix, doc).ChildString(root.String())
}

func put(ctx context.Context, store ds.Datastore, k ds.Key, record any) error {
	data, err := json.Marshal(record)
	if err == nil {
		err = store.Put(ctx, k, data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", k, err)
	}
	return nil
}

// each yields the readable records below a prefix, with their document and the last part of their key.
func each[T any](ctx context.Context, store ds.Datastore, prefix string, yield func(doc commit.ID, last string, record T)) error {
	depth := len(ds.RawKey(prefix).List())
	for e, err := range ds.QueryIter(ctx, store, query.Query{Prefix: prefix}) {
		if err != nil {
			return fmt.Errorf("read %s: %w", prefix, err)
		}
		var record T
		parts := ds.RawKey(e.Key).List()
		if len(parts) <= depth || json.Unmarshal(e.Value, &record) != nil {
			continue
		}
		c, _ := cid.Decode(parts[depth])
		if doc, ok := commit.IDOf(c); ok {
			yield(doc, parts[len(parts)-1], record)
		}
	}
	return ctx.Err() // a cancelled query may just end
}

// OpenLedger reads the accounts in store. Call SetHistory and SetBase for each.
func OpenLedger(ctx context.Context, store ds.Batching, p Policy) (*Ledger, error) {
	p.Owners = slices.Clone(p.Owners)
	l := &Ledger{policy: p, store: store, accounts: make(map[commit.ID]*account), dropped: make(map[commit.ID]bool),
		used: make(map[commit.Author]int64)}
	err := each(ctx, store, accountsPrefix, func(doc commit.ID, _ string, r accountRecord) {
		if r.Dropped {
			l.dropped[doc] = true
		} else if len(r.Owner) == len(commit.Author{}) {
			l.assign(doc, commit.Author(r.Owner), r.Proven)
		}
	})
	if err != nil {
		return nil, err
	}
	return l, each(ctx, store, attachmentsPrefix, func(doc commit.ID, last string, size int64) {
		if root, err := cid.Decode(last); err == nil && l.accounts[doc] != nil {
			l.accounts[doc].attachments[root] = size
			l.accounts[doc].attached += size
			l.add(l.accounts[doc].owner, size)
		}
	})
}

// Open opens a document's account, or moves it with all its bytes to another owner. It checks no quota.
func (l *Ledger) Open(ctx context.Context, doc commit.ID, owner commit.Author, proven int) error {
	if err := put(ctx, l.store, docKey(accountsPrefix, doc), accountRecord{Owner: owner[:], Proven: proven}); err != nil {
		return err
	}
	l.assign(doc, owner, proven)
	return nil
}

func (l *Ledger) assign(doc commit.ID, owner commit.Author, proven int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	if a == nil {
		a = &account{history: DocSize, attachments: make(map[cid.Cid]int64), refused: make(map[claim]int64)}
		l.accounts[doc] = a
	} else {
		l.add(a.owner, -a.size())
	}
	a.owner, a.proven = owner, proven
	l.add(owner, a.size())
	delete(l.dropped, doc)
}

// Close closes a document's account. If the operator has dropped the document, Dropped says so until the next Open.
func (l *Ledger) Close(ctx context.Context, doc commit.ID, dropped bool) (err error) {
	if err := l.Release(ctx, doc, nil); err != nil {
		return err
	}
	if k := docKey(accountsPrefix, doc); dropped {
		err = put(ctx, l.store, k, accountRecord{Dropped: true})
	} else {
		err = l.store.Delete(ctx, k)
	}
	if err != nil {
		return fmt.Errorf("close account of %s: %w", doc, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.accounts[doc]; a != nil {
		l.add(a.owner, -a.size())
		delete(l.accounts, doc)
	}
	if dropped {
		l.dropped[doc] = true
	}
	return nil
}

// Reserve charges an attachment before it is fetched, once. The charge lasts until Release, since an interrupted fetch
// leaves blocks behind. An attachment that is held already, as after a restore, is charged even beyond the quota.
func (l *Ledger) Reserve(ctx context.Context, doc commit.ID, root cid.Cid, size int64, held bool) (Status, error) {
	size, s := l.reserve(doc, root, size, held)
	if s != OK {
		return s, nil
	}
	return OK, put(ctx, l.store, attachmentKey(doc, root), size)
}

// reserve is the part of Reserve that changes the accounts in memory. It returns the attachment's charge in bytes,
// which Reserve then stores.
func (l *Ledger) reserve(doc commit.ID, root cid.Cid, size int64, held bool) (charge int64, _ Status) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	if a == nil {
		return 0, NotServed
	}
	if charge, ok := a.attachments[root]; ok {
		return charge, OK
	}
	if size < 0 || size > attachmentSizeMax {
		return 0, Failed
	}
	charge = size + EntrySize
	if held {
		l.add(a.owner, charge)
	} else if s := l.take(a, charge, claim{root: root}); s != OK {
		return 0, s
	}
	a.attachments[root] = charge
	a.attached += charge
	return charge, OK
}

// Release refunds the attachments of a document that are not among roots.
func (l *Ledger) Release(ctx context.Context, doc commit.ID, roots []cid.Cid) error {
	for _, root := range l.unlisted(doc, roots) {
		if err := l.store.Delete(ctx, attachmentKey(doc, root)); err != nil {
			return fmt.Errorf("release attachment of %s: %w", doc, err)
		}
		l.mu.Lock()
		if a := l.accounts[doc]; a != nil {
			l.add(a.owner, -a.attachments[root])
			a.attached -= a.attachments[root]
			delete(a.attachments, root)
		}
		l.mu.Unlock()
	}
	return nil
}

// Touch writes a dummy record, to find out whether the disk accepts writes.
func (l *Ledger) Touch(ctx context.Context) error {
	return put(ctx, l.store, ds.RawKey(touchKey), true)
}
