package control

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// Version is the content that a live ticket or a name stands for at one time. See node.Version.
type Version struct {
	Cid      string `json:"cid"`
	Sequence uint64 `json:"sequence"`
	Source   string `json:"source"`
}

// exclusionsBytesMax bounds the form of SetExclusions, in which a byte of text may take three.
const exclusionsBytesMax = 4 << 20

type exclusions struct {
	Text string `json:"text"`
}

// FindLive returns the share with that ShareOptions.Live, or the zero Share.
func (c *Client) FindLive(ctx context.Context, live string) (found Share, err error) {
	err = c.call(ctx, http.MethodGet, "shares/ls", url.Values{"live": {live}}, on(kindItem, func(s Share) { found = s }), nil)
	return found, err
}

// Exclusions returns the text that SetExclusions has stored with a live share, or "".
func (c *Client) Exclusions(ctx context.Context, live string) (string, error) {
	x, err := get[exclusions](ctx, c, "live/exclusions", url.Values{"live": {live}})
	return x.Text, err
}

// SetExclusions stores a publisher's record of its exclusions with a live share. The daemon does not apply them.
func (c *Client) SetExclusions(ctx context.Context, live, text string) error {
	_, err := postForm[exclusions](ctx, c, "live/exclusions", url.Values{"live": {live}, "text": {text}})
	return err
}

// MoveLive gives a live share another ShareOptions.Live. Its ticket, versions and exclusions stay.
func (c *Client) MoveLive(ctx context.Context, live, to string) error {
	_, err := postForm[struct{}](ctx, c, "live/move", url.Values{"live": {live}, "to": {to}})
	return err
}

// Newest returns the newest version of a live ticket or of /ipns/NAME, which Get can then fetch by CID.
func (c *Client) Newest(ctx context.Context, ref string) (Version, error) {
	return post[Version](ctx, c, "live/newest", url.Values{"of": {ref}})
}

// Follow yields the Newest version, and again whenever one of its fields changes, until an error. Unlike
// node.Node.Follow it queues the versions that the loop is too slow for.
func (c *Client) Follow(ctx context.Context, ref string) iter.Seq2[Version, error] {
	return itemsBy[Version](ctx, c.unbuffered(), http.MethodPost, "live/follow", url.Values{"of": {ref}})
}

// PinNewest pins the Newest version of r, and has the daemon move the pin to each later one.
func (c *Client) PinNewest(ctx context.Context, r Ref, name string, progress func(Progress)) (p Pin, err error) {
	q := r.query()
	q.Del("ref") // which is resolved once
	q["of"], q["name"] = []string{r.Ref}, []string{name}
	err = c.call(ctx, http.MethodPost, "live/pin", q, on(kindProgress, progress), &p)
	return p, err
}

// UnpinNewest removes a pin of PinNewest, given its ticket or its Follows. Unpin takes its CID.
func (c *Client) UnpinNewest(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "live/unpin", url.Values{"of": {ref}})
}

func followingPinOf(p node.FollowingPin) Pin {
	return Pin{Cid: p.Cid.String(), Name: p.Name, Created: p.Created, Follows: p.Follows, Newest: textOrEmpty(p.Newest), Behind: p.Behind, Problem: p.Problem}
}

func textOrEmpty(c cid.Cid) string {
	if !c.Defined() {
		return ""
	}
	return c.String()
}

func versionOf(v node.Version) Version { return Version{v.Cid.String(), v.Sequence, v.Source} }

func (s *server) sendLive(ctx context.Context, r *request) error {
	x, err := adapter.Of(s.node).FindLive(ctx, r.text("live"))
	if errors.Is(err, node.ErrNotShared) {
		return nil
	} else if err != nil {
		return err
	}
	return s.sendShare(ctx, r.out, x)
}

func (s *server) exclusions(ctx context.Context, r *request) (any, error) {
	text, err := adapter.Of(s.node).Exclusions(ctx, r.text("live"))
	return exclusions{text}, err
}

func (s *server) setExclusions(ctx context.Context, r *request) (any, error) {
	return nil, adapter.Of(s.node).SetExclusions(ctx, r.text("live"), r.text("text"))
}

func (s *server) moveLive(ctx context.Context, r *request) (any, error) {
	return nil, adapter.Of(s.node).MoveLive(ctx, r.text("live"), r.text("to"))
}

func (s *server) newest(ctx context.Context, r *request) (any, error) {
	v, err := s.node.Newest(ctx, r.text("of"))
	return versionOf(v), err
}

func (s *server) follow(ctx context.Context, r *request) (any, error) {
	follow := s.node.Follow
	if r.flag("unheld") {
		follow = adapter.Of(s.node).FollowUnheld
	}
	return nil, sendEach(r.out, follow(ctx, r.text("of")), versionOf)
}

func (s *server) pinNewest(ctx context.Context, r *request) (any, error) {
	p, err := s.node.PinNewest(ctx, r.text("of"), r.text("name"), reportPin(r.out))
	return followingPinOf(p), err
}

func (s *server) unpinNewest(ctx context.Context, r *request) (any, error) {
	p, err := s.node.UnpinNewest(ctx, r.text("of"))
	return followingPinOf(p), err
}
