package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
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
	return c.command(ctx, "doc/keeper/wait", url.Values{"doc": {doc}, "head": heads, "timeout": {timeout.String()}})
}

// KeptDocs yields the documents that the node stores as a keeper.
func (c *Client) KeptDocs(ctx context.Context) iter.Seq2[KeptDoc, error] {
	return items[KeptDoc](ctx, c, "keeper/ls", nil)
}

// DropKept deletes a document that the node stores as a keeper.
func (c *Client) DropKept(ctx context.Context, id string) error {
	return c.command(ctx, "keeper/drop", url.Values{"doc": {id}})
}

func keeperOf(info peer.AddrInfo) Keeper {
	return Keeper{Peer: info.ID.String(), Addrs: stringsOf(info.Addrs)}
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
		info.ID = more.ID
		info.Addrs = append(info.Addrs, more.Addrs...)
	}
	return info
}

func (s *server) docKeepers(ctx context.Context, r *request, d *replica.Doc) (any, error) {
	list, err := d.Keepers(ctx)
	return nil, cmp.Or(sendAll(r.out, convert(list, keeperOf)), err)
}

// docAddKeeper makes a peer a keeper of a private document, which it then stores without being able to read it. Unless
// the request has the keeper's card, the keeper must be reachable.
func (s *server) docAddKeeper(ctx context.Context, r *request) (any, error) {
	info := r.keeperAddrs()
	var card commit.Card
	if text := r.text("card"); text != "" {
		var err error
		if card, err = commit.ParseCard(text); err != nil {
			r.refuse("card", err)
		}
	}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	if card != (commit.Card{}) {
		return keeperOf(info), d.AddKeeperCard(ctx, card, info)
	}
	err = d.AddKeeper(ctx, info)
	if errors.Is(err, replica.ErrUnreachable) {
		err = &Error{Code: CodeUnreachable, Message: err.Error(), Retryable: true, cause: err,
			Hint: "check that the keeper's daemon runs; to diagnose the connection: p2pnode doctor " + r.text("addr")}
	} else if errors.Is(err, replica.ErrNoKeeper) {
		err = &Error{Code: CodeAuth, Message: err.Error(), cause: err}
	}
	return keeperOf(info), err
}

func (s *server) docRemoveKeeper(ctx context.Context, _ *request, d *replica.Doc, id peer.ID) (any, error) {
	devices, err := d.Devices(ctx)
	if err != nil {
		return nil, err
	}
	raw := keyOfPeer(id.String()) // an unreadable key matches no device
	i := slices.IndexFunc(devices, func(m crdt.Device) bool { return m.Keeper && slices.Equal(m.Card.Device[:], raw) })
	if i < 0 {
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("remove keeper %s: the document has no such keeper", id),
			Hint: "to list the keepers: p2pnode doc keeper ls NAME"}
	}
	_, err = d.Remove(ctx, devices[i].Card.Device, replica.RemoveOptions{Device: true})
	return keeperOf(peer.AddrInfo{ID: id}), err
}

func (s *server) docSynced(ctx context.Context, _ *request, d *replica.Doc, heads []commit.ID) (any, error) {
	return nil, d.WaitKept(ctx, heads...)
}

func (s *server) keptDocs(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	list, err := docs.Kept(ctx)
	for _, k := range list {
		x := KeptDoc{ID: k.ID.String(), Owner: k.Owner.String(), Size: k.HistorySize + k.AttachmentsSize,
			AttachmentsSize: k.AttachmentsSize, Incomplete: k.Incomplete}
		if errors.Is(k.Refusal, replica.ErrQuota) {
			x.Blocked = "quota"
		} else if k.Refusal != nil {
			x.Blocked = "unserved"
		}
		if err := r.out.item(x); err != nil {
			return nil, err
		}
	}
	return nil, err
}

func (s *server) dropKept(ctx context.Context, r *request) (any, error) {
	id, err := replica.ParseID(r.text("doc"))
	if err != nil {
		r.fail("doc", errors.New("use a document's ID from p2pnode keeper ls"))
		return nil, r.err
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
