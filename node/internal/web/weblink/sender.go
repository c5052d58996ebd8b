package weblink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
	"github.com/p2pnode/p2pnode/node/internal/web/thumbnail"
)

// recordPrefix and a Record's name are its key in the state.
const recordPrefix = "/weblinks"

// A Record is a link that this node has made.
type Record struct {
	Secret  ticket.Secret `json:"secret"`
	Created time.Time     `json:"created"`
	First   time.Time     `json:"first,omitzero"`   // if it was made again, the Created of the first time
	Port    int           `json:"port,omitempty"`   // of a link for the local network
	Host    peer.ID       `json:"host,omitempty"`   // of any other
	Addr    string        `json:"addr,omitempty"`   // of Host
	Origin  string        `json:"origin,omitempty"` // at Host; release 0.3.0 stored none

	quota    *site.Quota
	visits   *site.Visits // on the local network
	reported []site.Visit // by Host
}

// name differs for each host of a ticket. For a local link it is the key.
func (r Record) name() string { return KeyOf(r.Secret, r.Host) }

// date is the time of a link's archive entries, so it must never change.
func (r Record) date() time.Time { return cmp.Or(r.First, r.Created) }

func (r Record) stateKey() ds.Key {
	return ds.NewKey(recordPrefix).ChildString(r.Secret.ID() + r.Host.String())
}

// Sender has the links of a node's own tickets. Its methods are safe for concurrent use.
type Sender struct {
	o          Options
	added      chan struct{} // a token for Run
	thumbnails *thumbnail.Maker
	writing    sync.Mutex // held while a record is written

	mu      sync.Mutex         // guards the following fields
	records map[string]Record  // by name
	leases  map[peer.ID]*lease // of the hosts that the user has named
}

// OpenSender reads the links from the state.
func OpenSender(ctx context.Context, o Options) (*Sender, error) {
	s := &Sender{o: o, added: make(chan struct{}, 1), records: make(map[string]Record), leases: make(map[peer.ID]*lease)}
	s.thumbnails = thumbnail.NewMaker()
	records, err := Read(ctx, o.State)
	for _, r := range records {
		s.remember(r)
	}
	if o.Host != nil {
		o.Host.SetStreamHandler(possessionProtocol, possession(o).Handler(o.Host, s.provePossession))
		o.Host.SetStreamHandler(reportProtocol, forHosts(s, s.takeReport))
		o.Host.SetStreamHandler(thumbnailProtocol, forHosts(s, s.giveThumbnail))
	}
	return s, err
}

// Read returns the legible links of a repo's state.
func Read(ctx context.Context, state ds.Read) (records []Record, _ error) {
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: recordPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read web links: %w", err)
		}
		if r := (Record{}); json.Unmarshal(e.Value, &r) == nil {
			records = append(records, r)
		}
	}
	return records, nil
}

// Add stores a link. The error is share.ErrNotShared unless its ticket is a valid one of this node.
func (s *Sender) Add(ctx context.Context, r Record) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.hasEnded(r) {
		return share.ErrNotShared
	}
	old, known := s.record(r.name())
	if known {
		r.First = old.date()
	} else if len(s.all()) >= linksMax {
		return fmt.Errorf("the limit of %d web links is reached: withdraw some tickets with p2pnode shares rm", linksMax)
	}
	value, err := json.Marshal(r)
	if err == nil {
		err = s.o.State.Put(ctx, r.stateKey(), value)
	}
	if err == nil {
		s.remember(r)
	}
	return err
}

func (s *Sender) remember(r Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.records[r.name()]
	r.quota = cmp.Or(old.quota, site.NewQuota())
	r.visits = cmp.Or(old.visits, new(site.Visits))
	r.reported = old.reported
	s.records[r.name()] = r
	if r.Host != "" && s.leases[r.Host] == nil {
		s.leases[r.Host] = newLease(r.Host)
	}
	notify.Send(s.added)
}

// hasEnded reports whether a link will never work again. That of a paused ticket opens nothing, but is kept.
func (s *Sender) hasEnded(r Record) bool {
	if s.o.Holders.IsPaused(r.Secret) { // first, since a resume may come in between
		return false
	}
	_, valid := s.o.Holders.Own(r.Secret)
	return !valid
}

// sweep forgets the links whose tickets have ended.
func (s *Sender) sweep(ctx context.Context) {
	s.writing.Lock()
	defer s.writing.Unlock()
	for _, r := range s.all() {
		if s.hasEnded(r) {
			_ = s.o.State.Delete(ctx, r.stateKey()) // a record opens nothing once its ticket has ended
			s.mu.Lock()
			delete(s.records, r.name())
			s.mu.Unlock()
		}
	}
}

func (s *Sender) record(name string) (Record, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.records[name]
	return r, ok
}

// all returns the links, oldest first.
func (s *Sender) all() []Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.records), func(a, b Record) int { return a.Created.Compare(b.Created) })
}

// AddLocal makes a link for the local network, and returns its path.
func (s *Sender) AddLocal(ctx context.Context, secret ticket.Secret, port int) (string, error) {
	r := Record{Secret: secret, Created: time.Now(), Port: port}
	return site.Path(r.name()), s.Add(ctx, r)
}

// LocalPort returns the port of the newest link for the local network, or 0 if there is none.
func (s *Sender) LocalPort() (port int) {
	for _, r := range s.all() {
		port = cmp.Or(r.Port, port)
	}
	return port
}

// IsHost reports whether a peer hosts a link of the share with a root.
func (s *Sender) IsHost(p peer.ID, root cid.Cid) bool {
	return slices.ContainsFunc(s.all(), func(r Record) bool {
		t, _ := s.o.Holders.Own(r.Secret)
		return r.Host == p && t.Root == root
	})
}

// LocalHandler returns a handler of the links for the local network.
func (s *Sender) LocalHandler() http.Handler {
	return site.New(site.Options{Sent: s.o.Sent, Find: func(key string) (site.Link, error) {
		r, known := s.record(key)
		t, valid := s.o.Holders.Own(r.Secret)
		if !known || !valid || r.Host != "" {
			return site.Link{}, site.ErrGone
		}
		open := func(ctx context.Context) (site.Content, error) {
			c, err := s.o.Open(ctx, t)
			c.Thumbnail = s.makeThumbnail
			return c, err
		}
		return site.Link{Quota: r.quota, Visits: r.visits, Expires: t.Expires, Date: r.date(), Live: t.Live, Open: open}, nil
	}})
}
