package control

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strconv"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Provider is a peer with a provider record for a CID.
type Provider struct {
	ID    string   `json:"id"`
	Addrs []string `json:"addrs"`
}

// Offer is content that a peer offers.
type Offer struct {
	CID  string `json:"cid"`
	Size int64  `json:"size"` // bytes of all blocks, as claimed by the peer
	Peer string `json:"peer"`
}

// ProvideAllMax is the maximum number of CIDs in one call of ProvideAll.
const ProvideAllMax = 10_000

// Find yields the providers of the content as they are found.
func (c *Client) Find(ctx context.Context, r Ref) iter.Seq2[Provider, error] {
	return items[Provider](ctx, c, "find", r.query())
}

// Provide publishes a provider record for the content in the DHT.
func (c *Client) Provide(ctx context.Context, ref string) error {
	return c.command(ctx, "provide", url.Values{"ref": {ref}})
}

// ProvideAll is Provide for up to ProvideAllMax CIDs. If the node lacks one of them, it publishes no record.
func (c *Client) ProvideAll(ctx context.Context, cids []string) error {
	form := url.Values{"cids": {strings.Join(cids, " ")}}.Encode()
	return c.upload(ctx, "provide/all", nil, readerBody(strings.NewReader(form)), typeForm, nil, nil)
}

// Offer offers content to a connected peer, given by its ID.
func (c *Client) Offer(ctx context.Context, ref, peer string) error {
	return c.command(ctx, "offer", url.Values{"ref": {ref}, "peer": {peer}})
}

// Offers yields the received offers, oldest first. With follow, it also yields new ones until ctx ends.
func (c *Client) Offers(ctx context.Context, follow bool) iter.Seq2[Offer, error] {
	return items[Offer](ctx, c, "offers", url.Values{"follow": {strconv.FormatBool(follow)}})
}

// find sends providers as they are found.
func (s *server) find(ctx context.Context, r *request, c cid.Cid) (any, error) {
	for ai, err := range s.node.FindProviders(ctx, c) {
		if e := Explain(err); e != nil && e.Code == CodeGeneral {
			e.Retryable, e.Hint = true, "to list connections: p2pnode peers ls; to join a network: p2pnode peers connect MULTIADDR"
			return nil, e
		}
		if err != nil {
			return nil, err
		}
		if err := r.out.item(Provider{ID: ai.ID.String(), Addrs: stringsOf(ai.Addrs)}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) provide(ctx context.Context, _ *request, c cid.Cid) (any, error) {
	return nil, needsLocal(s.node.Provide(ctx, c))
}

func (s *server) provideAll(ctx context.Context, r *request) (any, error) {
	var cids []cid.Cid
	for text := range strings.FieldsSeq(r.text("cids")) {
		c, err := cid.Decode(text)
		if err != nil {
			r.refuse("cids", fmt.Errorf("%q is not a CID", text))
			break
		}
		cids = append(cids, c)
	}
	if r.err != nil {
		return nil, r.err
	}
	return nil, needsLocal(s.node.ProvideAll(ctx, cids))
}

func (s *server) offer(ctx context.Context, r *request) (any, error) {
	c := r.cid()
	to := r.peer()
	if r.err != nil {
		return nil, r.err
	}
	return nil, needsLocal(s.node.Offer(ctx, to, c))
}

// offers sends the received offers and, with follow, new ones as they arrive.
func (s *server) offers(ctx context.Context, r *request, follow bool) (any, error) {
	for o := range s.node.Offers(ctx, follow) {
		if err := r.out.item(Offer{CID: o.Root.String(), Size: o.Size, Peer: o.From.String()}); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// needsLocal replaces the hint for missing content in a route that does not fetch.
func needsLocal(err error) error {
	if !errors.Is(err, block.ErrNotFound) {
		return err
	}
	e := Explain(err)
	e.Hint = "the content is not in this repo; to fetch it: p2pnode pin add CID"
	return e
}
