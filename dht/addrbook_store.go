package dht

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// bookPageSize is how many servers are stored in one value, as a JSON array of some 300 KiB at most.
	bookPageSize = 256
	bookPages    = addrbook.SizeMax / bookPageSize
	// The book is saved when one server in bookNewsShare is new, and otherwise every bookSaveInterval.
	bookNewsShare    = 8
	bookSaveInterval = 15 * time.Minute
)

func (d *DHT) bookKey(page int) ds.Key {
	return ds.NewKey("/servers").ChildString(string(d.network)).ChildString(strconv.Itoa(page))
}

// loadBook restores the address book, so that a restart gives Sybils no new chance to come first.
func (d *DHT) loadBook(ctx context.Context) error {
	defer d.book.Expire(time.Now())
	for page := range bookPages {
		b, err := d.o.Store.Get(ctx, d.bookKey(page))
		if errors.Is(err, ds.ErrNotFound) {
			break
		}
		var servers []addrbook.Server
		if err == nil {
			err = json.Unmarshal(b, &servers)
		}
		if err != nil {
			return err
		}
		for _, s := range servers {
			if s.ID.Validate() == nil && s.ID != d.host.ID() && !d.o.Refuse(s.ID) {
				d.book.Put(s)
			}
		}
		if len(servers) < bookPageSize {
			break
		}
	}
	return nil
}

// saveBook writes the address book. Its last page is the first that is not full. A crash may leave pages
// of two versions, which together are a usable book.
func (d *DHT) saveBook(ctx context.Context) error {
	servers := d.book.Oldest(addrbook.SizeMax)
	if len(servers) == 0 { // this node is cut off; the saved book is still useful
		return nil
	}
	for page := range min(bookPages, len(servers)/bookPageSize+1) {
		b, err := json.Marshal(servers[page*bookPageSize : min(len(servers), (page+1)*bookPageSize)])
		if err == nil {
			err = d.o.Store.Put(ctx, d.bookKey(page), b)
		}
		if err != nil {
			return err
		}
	}
	return d.o.Store.Sync(ctx, d.bookKey(0).Parent())
}

// maintainBook expires and saves the address book, for the last time when ctx ends.
func (d *DHT) maintainBook(ctx context.Context, _ *core) {
	added, saved := d.book.Added(), time.Now()
	for ctx.Err() == nil {
		backoff.Sleep(ctx, d.o.snapshotInterval)
		if bookNewsShare*(d.book.Added()-added) <= d.book.Len() && time.Since(saved) < bookSaveInterval && ctx.Err() == nil {
			continue
		}
		added, saved = d.book.Added(), time.Now()
		d.book.Expire(saved)
		if err := d.saveBook(context.WithoutCancel(ctx)); err != nil {
			d.log.Warn("save address book", "error", err)
		}
	}
}
