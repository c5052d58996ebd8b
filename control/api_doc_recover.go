package control

import (
	"context"
	"errors"
	"net/url"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// RecoverOptions describes a recovery.
type RecoverOptions struct {
	From []string // multiaddrs of members or keepers; none if the document is here, or a ticket names them
	Name string   // for a document that is new here
	Lost string   // the device or person to remove; default: the only owner
	RevokeOptions
}

// Recovery is the outcome of RecoverDoc.
type Recovery struct {
	Doc Doc `json:"doc"`
	Removal
	// Reached counts the devices that have sent their commits first, and Unreached lists the members and keepers that
	// have not. Writers and keepers bring the lost device's edits when they return; its other work becomes LostWork.
	Reached   int      `json:"reached"`
	Unreached []Member `json:"unreached,omitempty"`
	// Unlinked lists the lost devices that were linked to this one, and Remains the documents that still have them.
	Unlinked []string `json:"unlinked,omitempty"`
	Remains  []string `json:"remains,omitempty"`
}

// LostWork is the work of a lost device that has turned up after its recovery, and is void.
type LostWork struct {
	Edits   int      `json:"edits"`
	Removed []Member `json:"removed"`         // or demoted by it; they have these roles back
	Invited []Member `json:"invited"`         // or promoted by it
	Cards   []string `json:"cards,omitempty"` // of Invited, in that order
}

// RecoverableDocs holds the IDs of the documents that have a recovery key.
type RecoverableDocs struct {
	Docs []string `json:"docs"`
}

// ReapplyDoc makes the edits and removals of a document's LostWork again, and returns that work. The recovery key may
// be "" once a writer who has the work has synced.
func (c *Client) ReapplyDoc(ctx context.Context, doc, key string) (LostWork, error) {
	return postForm[LostWork](ctx, c, "doc/reapply", url.Values{"doc": {doc}, "key": {key}})
}

// RecoverDoc makes the node an owner of a private document in place of a lost device. doc is a name, an ID, or any
// ticket of the document, even a used one. The daemon receives the recovery key, and does not store it.
func (c *Client) RecoverDoc(ctx context.Context, doc, key string, o RecoverOptions) (Recovery, error) {
	form := o.query(doc, o.Lost)
	form["from"], form["name"], form["key"] = o.From, []string{o.Name}, []string{key}
	return postForm[Recovery](ctx, c, "doc/recover", form)
}

// ListRecoverable asks the member or keeper at a multiaddr which of its documents have a recovery key.
func (c *Client) ListRecoverable(ctx context.Context, key, from string) (RecoverableDocs, error) {
	return postForm[RecoverableDocs](ctx, c, "doc/recoverable", url.Values{"key": {key}, "from": {from}})
}

func lostWorkOf(w crdt.LostWork) LostWork {
	cards := convert(w.Invited, func(m crdt.Device) string { return m.Card.String() })
	return LostWork{Edits: len(w.Edits), Removed: convert(w.Removed, memberOf), Invited: convert(w.Invited, memberOf), Cards: cards}
}

func (s *server) docReapply(ctx context.Context, r *request) (any, error) {
	o := replica.ReapplyOptions{Key: r.optionalKey()}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	w, err := d.Reapply(ctx, o)
	return lostWorkOf(w), err
}

func (p *params) recoveryKey() replica.RecoveryKey {
	key, err := replica.ParseRecoveryKey(p.text("key"))
	if err != nil {
		p.refuse("key", err)
	}
	return key
}

// optionalKey returns nil if the recovery key is absent.
func (p *params) optionalKey() *replica.RecoveryKey {
	if p.text("key") == "" {
		return nil
	}
	return new(p.recoveryKey())
}

// sources reads the addresses of peers.
func (p *params) sources() (list []peer.AddrInfo) {
	for _, text := range p.query["from"] {
		info, err := peer.AddrInfoFromString(text)
		if err != nil {
			p.refuse("from", errors.New("use a multiaddr such as /ip4/ADDR/tcp/PORT/p2p/ID, which p2pnode id prints on that machine"))
			return nil
		}
		list = append(list, *info)
	}
	return list
}

func (s *server) docRecover(ctx context.Context, r *request) (any, error) {
	key := r.recoveryKey()
	o := replica.RecoverOptions{From: r.sources(), Name: r.text("name"), Lost: r.member("member"), RemoveOptions: r.removeOptions()}
	if r.err != nil {
		return nil, r.err
	}
	if err := s.locate(ctx, r, &o); err != nil {
		return nil, err
	}
	d, removal, err := s.node.RecoverDoc(ctx, key, o)
	if err != nil {
		return nil, err
	}
	x := removal.Recovery
	answer := Recovery{Removal: removalOf(removal), Reached: x.Reached, Unreached: convert(x.Unreached, memberOf),
		Unlinked: stringsOf(x.Unlinked), Remains: stringsOf(convert(x.Remains, (*replica.Doc).ID))}
	answer.Doc, err = summaryOf(ctx, d)
	return answer, err
}

// locate finds the document of a recovery by a ticket, an ID or a name.
func (s *server) locate(ctx context.Context, r *request, o *replica.RecoverOptions) (err error) {
	text := r.text("doc")
	if ticket.KindOf(text) != ticket.None {
		t, err := replica.ParseTicket(text)
		o.Doc = t.Doc
		o.From = append(append(o.From, t.Others...), t.Peer)
		return err
	}
	if o.Doc, err = replica.ParseID(text); err == nil {
		return nil
	}
	d, err := s.openDoc(ctx, r)
	if err == nil {
		o.Doc = d.ID()
	}
	return err
}

func (s *server) docRecoverable(ctx context.Context, r *request) (any, error) {
	key, from := r.recoveryKey(), r.sources()
	if len(from) != 1 {
		r.refuse("from", errors.New("name one member or keeper"))
	}
	if r.err != nil {
		return nil, r.err
	}
	docs, err := s.node.Docs()
	if err == nil {
		err = adapter.Of(s.node).Visit(ctx, r.text("from"))
	}
	if err != nil {
		return nil, err
	}
	ids, err := docs.ListRecoverable(ctx, key, from[0])
	return RecoverableDocs{stringsOf(ids)}, err
}
