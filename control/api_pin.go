package control

import (
	"context"
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Pin is a pinned root.
type Pin struct {
	Cid     string    `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Private bool      `json:"private,omitempty"`  // see node.Pin
	InPlace bool      `json:"in_place,omitempty"` // see Client.InPlace
	Direct  bool      `json:"direct,omitempty"`   // see node.Pin
	Follows string    `json:"follows,omitempty"`  // see node.FollowingPin, also for the following fields

	Newest  string    `json:"newest,omitempty"`
	Behind  time.Time `json:"behind,omitzero"`
	Problem string    `json:"problem,omitempty"`
}

// Pin fetches the DAG below r and pins it. Private content gets a private pin.
func (c *Client) Pin(ctx context.Context, r Ref, name string, progress func(Progress)) (Pin, error) {
	return c.pin(ctx, "add", r, url.Values{"name": {name}}, progress)
}

// PinWithPrivate is like Pin, but publishes all private content that r leads or links to.
func (c *Client) PinWithPrivate(ctx context.Context, r Ref, name string, progress func(Progress)) (Pin, error) {
	return c.pin(ctx, "add", r, url.Values{"name": {name}, "with-private": {"true"}}, progress)
}

// UpdatePin replaces the pin old with a pin of r, which keeps its name.
func (c *Client) UpdatePin(ctx context.Context, old string, r Ref, progress func(Progress)) (Pin, error) {
	return c.pin(ctx, "update", r, url.Values{"old": {old}}, progress)
}

func (c *Client) pin(ctx context.Context, verb string, r Ref, params url.Values, progress func(Progress)) (Pin, error) {
	q := r.query()
	maps.Copy(q, params)
	var p Pin
	err := c.call(ctx, http.MethodPost, "pin/"+verb, q, on(kindProgress, progress), &p)
	return p, err
}

// Unpin removes a pin.
func (c *Client) Unpin(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "pin/rm", url.Values{"ref": {ref}})
}

// Pins yields all pins.
func (c *Client) Pins(ctx context.Context) iter.Seq2[Pin, error] {
	return items[Pin](ctx, c, "pin/ls", nil)
}

// IsPinned reports whether a CID has a pin that does not follow.
func (c *Client) IsPinned(ctx context.Context, root string) (pinned bool, err error) {
	err = c.call(ctx, http.MethodGet, "pin/ls", url.Values{"ref": {root}}, on(kindItem, func(Pin) { pinned = true }), nil)
	return pinned, err
}

// pin fetches the DAG below ref and pins it.
func (s *server) pin(ctx context.Context, r *request, ref unixfs.Path) (any, error) {
	name := r.text("name")
	pinner := s.pinner(r)
	if r.err != nil {
		return nil, r.err
	}
	root, err := pinner.Pin(ctx, ref, name, reportPin(r.out))
	if err != nil {
		return nil, err
	}
	return Pin{Cid: root.String(), Name: name, Private: s.isPinnedPrivately(ctx, root)}, nil
}

func (s *server) isPinnedPrivately(ctx context.Context, root cid.Cid) bool {
	p, _ := adapter.Of(s.node).FindPin(ctx, root) // another client may have removed it
	return p.Private
}

// pinner returns the view of the node that knows which private blocks a request may publish.
func (s *server) pinner(r *request) *node.Node {
	switch {
	case r.flag("with-private"):
		return adapter.Of(s.node).Pinning(adapter.Unchecked)
	case r.flag(paramResolved):
		return adapter.Of(s.node).Pinning(adapter.ChosenByStranger)
	}
	return s.node
}

// updatePin is pin that replaces the pin in the parameter old.
func (s *server) updatePin(ctx context.Context, r *request) (any, error) {
	ref := r.path()
	pinner := s.pinner(r)
	old, err := cid.Decode(r.text("old"))
	if err != nil {
		r.fail("old", errors.New("use the CID of a pin"))
	}
	if r.err != nil {
		return nil, r.err
	}
	root, err := pinner.UpdatePin(ctx, old, ref, reportPin(r.out))
	if err != nil {
		return nil, err
	}
	return Pin{Cid: root.String(), Private: s.isPinnedPrivately(ctx, root)}, nil
}

// reportPin sends progress.
func reportPin(out *stream) func(node.PinProgress) {
	return func(t node.PinProgress) {
		if t.Last {
			return // the answer follows
		}
		told := progressOf(t.Network)
		told.Bytes, told.Blocks = t.Bytes, t.Blocks
		_ = out.progress(told) // a client that is gone has cancelled ctx
	}
}

func (s *server) unpin(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	err := s.node.Unpin(ctx, root)
	if errors.Is(err, node.ErrNotPinned) {
		if p, followErr := s.node.UnpinNewest(ctx, root.String()); !errors.Is(followErr, node.ErrNotPinned) {
			return followingPinOf(p), followErr
		}
	}
	return Pin{Cid: root.String()}, err
}

func (s *server) pins(ctx context.Context, r *request) (any, error) {
	if r.text("ref") == "" {
		if err := sendEach(r.out, s.node.Pins(ctx), pinOf); err != nil {
			return nil, err
		}
		return nil, sendEach(r.out, s.node.FollowingPins(ctx), followingPinOf)
	}
	root := r.cid()
	if r.err != nil {
		return nil, r.err
	}
	p, err := adapter.Of(s.node).FindPin(ctx, root)
	if errors.Is(err, node.ErrNotPinned) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return nil, r.out.item(pinOf(p))
}

func pinOf(p node.Pin) Pin {
	return Pin{Cid: p.Cid.String(), Name: p.Name, Created: p.Created, Private: p.Private, InPlace: p.InPlace, Direct: p.Direct}
}
