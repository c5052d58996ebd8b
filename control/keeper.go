package control

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Keeper is a peer that stores and forwards a private document without its keys.
type Keeper struct {
	Peer  string   `json:"peer"`
	Addrs []string `json:"addrs"`
}

// KeptDoc is a document that the node stores as a keeper.
type KeptDoc struct {
	ID              string `json:"id"`
	Owner           string `json:"owner"` // the peer whose quota it uses
	Size            int64  `json:"size"`  // bytes, with attachments
	AttachmentsSize int64  `json:"attachments_size"`
	Incomplete      int    `json:"incomplete,omitempty"` // attachments that are not stored in full
	// Blocked is "quota" or "unserved" if the document cannot grow, else "".
	Blocked string `json:"blocked,omitempty"`
}

// routeKeeper adds the routes for keepers.
func (s *server) routeKeeper(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/doc/keeper/ls", s.events(s.docKeepers))
	mux.HandleFunc("POST /api/v1/doc/keeper/add", s.events(s.docAddKeeper))
	mux.HandleFunc("POST /api/v1/doc/keeper/rm", s.events(s.docRemoveKeeper))
	mux.HandleFunc("POST /api/v1/doc/keeper/wait", s.events(s.docSynced))
	mux.HandleFunc("GET /api/v1/keeper/ls", s.events(s.keptDocs))
	mux.HandleFunc("POST /api/v1/keeper/drop", s.events(s.dropKept))
}

// keeperClasses returns the rows of classes for keepers.
func keeperClasses() []class {
	return []class{
		{CodeFull, "the edits are safe on this node; repeat the command when the keeper has room", true, is(replica.ErrQuota)},
		{CodeAuth, "to print this device's peer ID: p2pnode id", false, is(replica.ErrNotServed)},
		{CodeNotFound, "to add a keeper: p2pnode doc keeper add NAME MULTIADDR", false, is(replica.ErrNoKeeper)},
		{CodeGeneral, "the edits are safe on this node; repeat the command when the keeper is repaired", true, is(replica.ErrKeeperFailed)},
	}
}

func keeperOf(info peer.AddrInfo) Keeper {
	k := Keeper{Peer: info.ID.String(), Addrs: []string{}}
	for _, a := range info.Addrs {
		k.Addrs = append(k.Addrs, a.String())
	}
	return k
}

// keeperAddrs reads one or more addresses of one peer.
func (p *params) keeperAddrs() (info peer.AddrInfo) {
	if len(p.query["addr"]) == 0 {
		p.refuse("addr", errors.New("give the keeper's multiaddr, which p2pnode id prints on that machine"))
	}
	for _, text := range p.query["addr"] {
		more, err := peer.AddrInfoFromString(text)
		if err != nil {
			p.refuse("addr", fmt.Errorf("%q is not a multiaddr such as /ip4/ADDR/tcp/PORT/p2p/ID, which p2pnode id prints on that machine", text))
			break
		}
		if info.ID != "" && more.ID != info.ID {
			p.refuse("addr", errors.New("the addresses are of several peers; add one keeper at a time"))
		}
		info.ID, info.Addrs = more.ID, append(info.Addrs, more.Addrs...)
	}
	return info
}

func (s *server) docKeepers(ctx context.Context, p *params, out *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	list, err := d.Keepers(ctx)
	for _, info := range list {
		if err := out.item(keeperOf(info)); err != nil {
			return nil, err
		}
	}
	return nil, err
}

func (s *server) docAddKeeper(ctx context.Context, p *params, _ *stream) (any, error) {
	info := p.keeperAddrs()
	var card commit.Card
	if text := p.text("card"); text != "" {
		var err error
		if card, err = commit.ParseCard(text); err != nil {
			p.refuse("card", err)
		}
	}
	ctx, cancel := p.deadline(ctx)
	defer cancel()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	if card != (commit.Card{}) {
		return result(keeperOf(info), d.AddKeeperCard(ctx, card, info))
	}
	err = d.AddKeeper(ctx, info)
	if errors.Is(err, replica.ErrUnreachable) {
		err = &Error{Code: CodeUnreachable, Message: err.Error(), Retryable: true, cause: err,
			Hint: "check that the keeper's daemon runs; to diagnose the connection: p2pnode doctor " + p.text("addr")}
	} else if errors.Is(err, replica.ErrNoKeeper) {
		err = &Error{Code: CodeAuth, Message: err.Error(), cause: err}
	}
	return result(keeperOf(info), err)
}

func (s *server) docRemoveKeeper(ctx context.Context, p *params, _ *stream) (any, error) {
	id := p.peer()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	devices, err := d.Devices(ctx)
	if err != nil {
		return nil, err
	}
	var raw []byte
	if key, err := id.ExtractPublicKey(); err == nil {
		raw, _ = key.Raw() // an unreadable key matches no device
	}
	i := slices.IndexFunc(devices, func(m crdt.Device) bool { return m.Keeper && slices.Equal(m.Card.Device[:], raw) })
	if i < 0 {
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("remove keeper %s: the document has no such keeper", id),
			Hint: "to list the keepers: p2pnode doc keeper ls NAME"}
	}
	_, err = d.Remove(ctx, devices[i].Card.Device, replica.RemoveOptions{Device: true})
	return result(keeperOf(peer.AddrInfo{ID: id}), err)
}

func (s *server) docSynced(ctx context.Context, p *params, _ *stream) (any, error) {
	heads := p.heads()
	ctx, cancel := p.deadline(ctx)
	defer cancel()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return nil, d.DeliveredToKeeper(ctx, heads...)
}

func (s *server) keptDocs(ctx context.Context, _ *params, out *stream) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	list, err := docs.Kept(ctx)
	for _, k := range list {
		x := KeptDoc{ID: k.ID.String(), Owner: k.Owner.String(), Size: k.HistorySize + k.AttachmentsSize,
			AttachmentsSize: k.AttachmentsSize, Incomplete: k.Incomplete}
		if errors.Is(k.Refusal, replica.ErrQuota) {
			x.Blocked = "quota"
		} else if k.Refusal != nil {
			x.Blocked = "unserved"
		}
		if err := out.item(x); err != nil {
			return nil, err
		}
	}
	return nil, err
}

func (s *server) dropKept(ctx context.Context, p *params, _ *stream) (any, error) {
	id, err := replica.ParseID(p.text("doc"))
	if err != nil {
		p.fail("doc", errors.New("use a document's ID from p2pnode keeper ls"))
		return nil, p.err
	}
	docs, err := s.node.Docs()
	if err == nil {
		err = docs.DropKept(ctx, id)
	}
	if errors.Is(err, replica.ErrUnknown) {
		err = &Error{Code: CodeNotFound, Message: err.Error(), Hint: "to list the kept documents: p2pnode keeper ls", cause: err}
	}
	return nil, err
}

// DocKeepers yields the keepers of a private document.
func (c *Client) DocKeepers(ctx context.Context, doc string) iter.Seq2[Keeper, error] {
	return items[Keeper](ctx, c, "doc/keeper/ls", url.Values{"doc": {doc}})
}

// AddKeeper adds the keeper at these multiaddrs to a private document. With its card, the keeper need not be
// reachable. A timeout of 0 means no limit.
func (c *Client) AddKeeper(ctx context.Context, doc string, addrs []string, card string, timeout time.Duration) (Keeper, error) {
	return post[Keeper](ctx, c, "doc/keeper/add", url.Values{"doc": {doc}, "addr": addrs, "card": {card}, "timeout": {timeout.String()}})
}

// RemoveKeeper removes a keeper, given by its peer ID or multiaddr, from a private document.
func (c *Client) RemoveKeeper(ctx context.Context, doc, keeper string) (Keeper, error) {
	return post[Keeper](ctx, c, "doc/keeper/rm", url.Values{"doc": {doc}, "peer": {keeper}})
}

// DocSynced waits until a keeper has the commits, by default the newest, and the document's attachments on disk.
// A timeout of 0 means no limit.
func (c *Client) DocSynced(ctx context.Context, doc string, timeout time.Duration, heads ...string) error {
	return c.call(ctx, http.MethodPost, "doc/keeper/wait", url.Values{"doc": {doc}, "head": heads, "timeout": {timeout.String()}}, nil, nil)
}

// KeptDocs yields the documents that the node stores as a keeper.
func (c *Client) KeptDocs(ctx context.Context) iter.Seq2[KeptDoc, error] {
	return items[KeptDoc](ctx, c, "keeper/ls", nil)
}

// DropKept deletes a document that the node stores as a keeper.
func (c *Client) DropKept(ctx context.Context, id string) error {
	return c.call(ctx, http.MethodPost, "keeper/drop", url.Values{"doc": {id}}, nil, nil)
}
