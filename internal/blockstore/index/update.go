package index

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

// Change puts, moves or deletes one entry.
type Change struct {
	Multihash string
	From      *Location // must be there, else the change does nothing; nil: any, or none for a put
	To        *Location // nil: delete
}

// Update makes changes in order, durably, in transactions of ChangesMax.
// The mark (if any) moves with the last of them. It returns how many changes
// did something. Only one goroutine may call it at a time.
//
// After ErrUnsettled or ErrDamaged the caller must not write on. Any other error, such as volume.ErrFull, has left
// the failing transaction undone.
func (x *Index) Update(changes []Change, mark *Position) (done int, err error) {
	for {
		batch := changes[:min(len(changes), ChangesMax)]
		changes = changes[len(batch):]
		last := len(changes) == 0
		var m *Position
		if last {
			m = mark
		}
		n, err := x.transact(batch, m)
		done += n
		if err != nil || last {
			return done, err
		}
	}
}

// transact is Update for one transaction.
func (x *Index) transact(batch []Change, mark *Position) (done int, err error) {
	txn := x.db.NewTransaction(true)
	defer txn.Discard()

	// State and accounts change in d, and reach x only after the commit, so a failure leaves them as they were.
	// Only this goroutine writes the map d.before, so it may be read without the lock.
	x.mu.Lock()
	d := delta{state: x.state, before: x.accounts, accounts: make(map[uint32]Account)}
	x.mu.Unlock()

	// The cache gets the new location of each changed block, and the zero Location for a deleted one.
	changed := make(map[string]Location, len(batch))
	var size int64 // of the log entries
	err = x.read(func() error {
		for _, c := range batch {
			if err := badgerdb.VerifyKey(x.db, blockKey(c.Multihash)); err != nil {
				return err
			}
			did, err := d.apply(txn, c)
			if err != nil {
				return err
			}
			if did {
				done++
				changed[c.Multihash] = *cmp.Or(c.To, new(Location))
				size += int64(len(c.Multihash)) + entryCostMax
			}
		}
		return badgerdb.Confirm(x.db)
	})
	if err != nil {
		return 0, fmt.Errorf("update index: %w", err)
	}

	if mark != nil {
		d.state.Mark = *mark
	}
	if done == 0 && mark == nil {
		return 0, nil
	}

	if err := d.write(txn); err != nil {
		return 0, fmt.Errorf("update index: %w", err)
	}
	size += int64(len(d.accounts)+1) * entryCostMax
	if err := x.cache.Write(changed, func() error { return x.commit(txn, size) }); err != nil {
		return 0, fmt.Errorf("update index: %w", err)
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.state = d.state
	maps.Copy(x.accounts, d.accounts)
	return done, nil
}

// commit commits a transaction whose log entries have up to size bytes.
func (x *Index) commit(txn *badger.Txn, size int64) error {
	if err := x.log.reserve(size); err != nil {
		return err
	}
	x.limitDeleted()
	err := x.noteDamage(badgerdb.Commit(x.db, txn))
	if err == nil || errors.Is(err, ErrDamaged) {
		return err
	}
	// A commit that could not begin the next log has left badger unreadable too.
	if _, readErr := (uncached{x}).Get(""); errors.Is(readErr, ErrDamaged) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return fmt.Errorf("%w: %w", ErrUnsettled, err)
}

// limitDeleted has the newest tables merged once they are mostly deleted entries. Their number alone would let an index
// of a few blocks that keep being replaced grow to some 40 MB.
func (x *Index) limitDeleted() {
	const entrySizeMax = 128 // bytes in a table
	badgerdb.LimitLevelZero(x.db, tableSize+2*entrySizeMax*x.State().Blocks)
}

// Forget removes the account of a segment that is gone.
func (x *Index) Forget(segment uint32) error {
	txn := x.db.NewTransaction(true)
	defer txn.Discard()
	err := txn.Delete(accountKey(segment))
	if err == nil {
		err = x.commit(txn, entryCostMax)
	}
	if err != nil {
		return fmt.Errorf("update index: %w", err)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.accounts, segment)
	return nil
}

// delta is a transaction's effect on state and accounts.
type delta struct {
	state    State
	before   map[uint32]Account
	accounts map[uint32]Account // those that change
}

// apply makes one change in txn, and counts its effect in d. It reports false if the entry is not as the change
// expects, which then does nothing; the caller counts and caches only the changes that were made.
func (d *delta) apply(txn *badger.Txn, c Change) (bool, error) {
	key := blockKey(c.Multihash)
	old, oldSum, err := readLocation(txn, key)
	held := err == nil
	if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
		return false, err
	}
	switch {
	case c.From != nil && (!held || old != *c.From):
		return false, nil // it was deleted or has moved meanwhile
	case c.From == nil && c.To != nil && held:
		return false, nil // it was put meanwhile
	case c.To == nil && !held:
		return false, nil
	}
	if held {
		d.count(old, oldSum, -1)
	}
	if c.To == nil {
		return true, txn.Delete(key)
	}
	value, sum := appendLocation(key, *c.To)
	d.count(*c.To, sum, +1)
	return true, txn.Set(key, value)
}

func (d *delta) count(l Location, sum uint32, sign int64) {
	d.state.Blocks += sign
	d.state.Bytes += sign * int64(l.Size)
	d.state.sum ^= sum
	a, ok := d.accounts[l.Segment]
	if !ok {
		a = d.before[l.Segment]
	}
	a.Blocks += sign
	a.Bytes += sign * l.SectionSize()
	d.accounts[l.Segment] = a
}

// write adds the changed accounts and the new state to the transaction.
func (d *delta) write(txn *badger.Txn) error {
	for n, a := range d.accounts {
		key := accountKey(n)
		if err := txn.Set(key, appendAccount(key, a)); err != nil {
			return err
		}
	}
	return txn.Set([]byte(stateKey), d.state.Encode())
}
