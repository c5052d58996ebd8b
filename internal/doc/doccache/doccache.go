// Package doccache keeps a [doctree.Doc] for each document open between requests. It also holds the state that a
// stateless client needs: an undo history for each origin, and the attachments that are not yet part of the document.
//
// Invariant: a Doc is closed only while no request uses it, or when its document or node is gone.
package doccache

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

const (
	// docsMax bounds the open Docs, each of which holds a whole document in memory.
	docsMax = 64
	// idleTimeout is how long a Doc stays open after its last request. An app that follows changes is never idle.
	idleTimeout = 10 * time.Minute
	// originsMax bounds the undo histories of a document.
	originsMax = 64
	// uploadsMax bounds the remembered attachments of a document.
	uploadsMax = 1024
)

// ErrBusy means that the cache is full, and all its Docs are in use.
var ErrBusy = errors.New("too many documents are in use")

// Cache holds open Docs. The zero value is ready, and closing the node closes them. It is safe for concurrent use.
type Cache struct {
	mu   sync.Mutex
	docs []*Doc // the most recently used last
}

// Doc is an open document.
type Doc struct {
	*doctree.Doc
	Replica *replica.Doc

	users int         // guarded by the cache's mu, as is idle
	idle  *time.Timer // nil while it has users

	mu        sync.Mutex
	histories []history // the most recently used last
	uploads   []commit.Blob
}

type history struct {
	origin string
	undoer *doctree.Undoer
}

// Open returns the Doc of a document that this device edits as author. Call release once when the request ends.
func (c *Cache) Open(ctx context.Context, doc *replica.Doc, author commit.Author) (d *Doc, release func(), err error) {
	d = c.find(doc)
	if d == nil {
		trees, err := doctree.Open(ctx, doc, author) // without mu: it loads the document
		if err != nil {
			return nil, nil, err
		}
		var surplus *doctree.Doc
		d, surplus = c.add(&Doc{Doc: trees, Replica: doc})
		if surplus != nil {
			surplus.Close()
		}
	}
	if d == nil {
		return nil, nil, fmt.Errorf("open %s: %w: the limit is %d", doc.ID(), ErrBusy, docsMax)
	}
	return d, func() { c.release(d) }, nil
}

func (c *Cache) find(doc *replica.Doc) *Doc {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(doc)
}

// use adds a user to a document's Doc, if it has one. mu is held.
func (c *Cache) use(doc *replica.Doc) *Doc {
	c.docs = slices.DeleteFunc(c.docs, func(d *Doc) bool { return d.Err() != nil })
	i := slices.IndexFunc(c.docs, func(d *Doc) bool { return d.Replica == doc })
	if i < 0 {
		return nil
	}
	d := c.docs[i]
	c.docs = append(slices.Delete(c.docs, i, i+1), d)
	d.users++
	if d.idle != nil {
		d.idle.Stop()
		d.idle = nil
	}
	return d
}

// add returns the Doc to use, or nil if there is no room. The caller must close surplus unless it is nil. That is the
// evicted Doc, or else fresh itself if there is no room or another request has opened the document meanwhile.
func (c *Cache) add(fresh *Doc) (d *Doc, surplus *doctree.Doc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.use(fresh.Replica); d != nil {
		return d, fresh.Doc
	}

	// Evict the least recently used Doc that has no users.
	if len(c.docs) >= docsMax {
		i := slices.IndexFunc(c.docs, func(d *Doc) bool { return d.users == 0 })
		if i < 0 {
			return nil, fresh.Doc
		}
		c.docs[i].idle.Stop()
		surplus = c.docs[i].Doc
		c.docs = slices.Delete(c.docs, i, i+1)
	}
	c.docs = append(c.docs, fresh)
	fresh.users = 1
	return fresh, surplus
}

func (c *Cache) release(d *Doc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d.users--
	if d.users > 0 {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(idleTimeout, func() {
		c.mu.Lock()
		expired := d.idle == timer // else a request came while the timer fired
		c.docs = slices.DeleteFunc(c.docs, func(other *Doc) bool { return expired && other == d })
		c.mu.Unlock()
		if expired {
			d.Close()
		}
	})
	d.idle = timer
}

// Undoer returns the undo history of an origin. A new origin displaces the one that was unused for longest.
func (d *Doc) Undoer(origin string) *doctree.Undoer {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := history{origin: origin}
	if i := slices.IndexFunc(d.histories, func(h history) bool { return h.origin == origin }); i >= 0 {
		h = d.histories[i]
		d.histories = slices.Delete(d.histories, i, i+1)
	} else {
		h.undoer = d.NewUndoer(origin, doctree.UndoPause)
	}
	d.histories = push(d.histories, h, originsMax)
	return h.undoer
}

// AddUpload remembers an attachment, whose key a client never gets. A new one displaces the oldest.
func (d *Doc) AddUpload(b commit.Blob) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.uploads = push(d.uploads, b, uploadsMax)
}

// Uploads returns the remembered attachments.
func (d *Doc) Uploads() []commit.Blob {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.uploads)
}

// push appends to a list, and drops its first element if it is full.
func push[T any](list []T, v T, limit int) []T {
	return append(slices.Delete(list, 0, max(0, len(list)+1-limit)), v)
}
