package control

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Resolved is the path that a name leads to.
type Resolved struct {
	Path string `json:"path"`
}

// exportedKey is the result of key/export.
type exportedKey struct {
	Private []byte `json:"private_key"`
}

// PublishOptions configure PublishName. See [node.PublishOptions] for the first four.
type PublishOptions struct {
	Key           string
	Lifetime, TTL time.Duration
	Sequence      uint64
	Unchecked     bool // the content need not be found
}

// Keys lists the keys that can publish names.
func (c *Client) Keys(ctx context.Context) iter.Seq2[node.Key, error] {
	return items[node.Key](ctx, c, "key/ls", nil)
}

// GenerateKey makes a key.
func (c *Client) GenerateKey(ctx context.Context, label string, o node.KeyOptions) (node.Key, error) {
	return post[node.Key](ctx, c, "key/gen", url.Values{"key": {label}, "type": {o.Type}, "bits": {strconv.Itoa(o.Bits)}})
}

// ImportKey stores a private key, in libp2p's protobuf encoding or in PEM.
func (c *Client) ImportKey(ctx context.Context, label string, encoded []byte) (node.Key, error) {
	return postBody[node.Key](ctx, c, "key/import", url.Values{"key": {label}}, bytes.NewReader(encoded), "application/octet-stream")
}

// ExportKey returns a private key, unencrypted.
func (c *Client) ExportKey(ctx context.Context, label string, o node.ExportOptions) ([]byte, error) {
	k, err := post[exportedKey](ctx, c, "key/export", url.Values{"key": {label}, "pem": {strconv.FormatBool(o.PEM)}})
	return k.Private, err
}

// RenameKey gives a key another label. With replace, a key that has the new label is removed.
func (c *Client) RenameKey(ctx context.Context, label, to string, replace bool) (node.Key, error) {
	return post[node.Key](ctx, c, "key/rename", url.Values{"key": {label}, "to": {to}, "replace": {strconv.FormatBool(replace)}})
}

// RemoveKey erases a key.
func (c *Client) RemoveKey(ctx context.Context, label string) (node.Key, error) {
	return post[node.Key](ctx, c, "key/rm", url.Values{"key": {label}})
}

// Names lists the last record of each key that has published.
func (c *Client) Names(ctx context.Context) iter.Seq2[node.NameRecord, error] {
	return items[node.NameRecord](ctx, c, "name/ls", nil)
}

// PublishName points the name of a key at ref.
func (c *Client) PublishName(ctx context.Context, ref Ref, o PublishOptions) (node.NameRecord, error) {
	q := url.Values{"value": {ref.Ref}, "timeout": {ref.Timeout.String()}, "key": {o.Key}, "lifetime": {o.Lifetime.String()},
		"sequence": {strconv.FormatUint(o.Sequence, 10)}, "unchecked": {strconv.FormatBool(o.Unchecked)}}
	if o.TTL != 0 {
		q.Set("ttl", max(o.TTL, 0).String())
	}
	return post[node.NameRecord](ctx, c, "name/publish", q)
}

// ResolveName returns the path that an IPNS name or a DNSLink domain leads to.
func (c *Client) ResolveName(ctx context.Context, name Ref, o node.ResolveOptions) (Resolved, error) {
	return get[Resolved](ctx, c, "name/resolve", url.Values{"name": {name.Ref}, "timeout": {name.Timeout.String()},
		"fresh": {strconv.FormatBool(o.Fresh)}, "once": {strconv.FormatBool(o.Once)}})
}

// paramResolved says that a name has led to the parameter ref, so the name's owner has chosen that path.
const paramResolved = "resolved"

// resolveRef replaces a name in the parameter ref by the path that it leads to, for every route alike.
func (s *server) resolveRef(ctx context.Context, p *params) {
	if ref := p.text("ref"); p.err == nil && node.IsName(ref) {
		var path string
		path, p.err = s.node.ResolveName(ctx, ref, node.ResolveOptions{})
		p.query.Set("ref", path)
		p.query.Set(paramResolved, "true")
	}
}

func (s *server) keys(ctx context.Context, _ *request) ([]node.Key, error) {
	return s.node.Keys(ctx)
}

func (s *server) generateKey(ctx context.Context, r *request) (any, error) {
	o := node.KeyOptions{Type: r.text("type"), Bits: int(r.number("bits", 31))}
	if r.err != nil {
		return nil, r.err
	}
	return s.node.GenerateKey(ctx, r.text("key"), o)
}

// importKey takes the key from the body, which unlike a URL is in no log or trace.
func (s *server) importKey(ctx context.Context, r *request) (any, error) {
	data, err := io.ReadAll(io.LimitReader(r.http.Body, node.KeySizeMax+1))
	if err != nil {
		return nil, err
	}
	return s.node.ImportKey(ctx, r.text("key"), data)
}

func (s *server) exportKey(ctx context.Context, r *request, pem bool) (any, error) {
	data, err := s.node.ExportKey(ctx, r.text("key"), node.ExportOptions{PEM: pem})
	return exportedKey{data}, err
}

func (s *server) renameKey(ctx context.Context, r *request, replace bool) (any, error) {
	return s.node.RenameKey(ctx, r.text("key"), r.text("to"), replace)
}

func (s *server) removeKey(ctx context.Context, r *request) (any, error) {
	return s.node.RemoveKey(ctx, r.text("key"))
}

func (s *server) names(ctx context.Context, _ *request) ([]node.NameRecord, error) {
	return s.node.Names(ctx)
}

// publishName takes the parameter value, not ref: a name that points at another must stay unresolved.
func (s *server) publishName(ctx context.Context, r *request) (any, error) {
	o := node.PublishOptions{Key: r.text("key"), Lifetime: r.duration("lifetime"), TTL: r.duration("ttl"), Sequence: r.number("sequence", 63)}
	if o.TTL == 0 && r.text("ttl") != "" {
		o.TTL = -1
	}
	value, unchecked := r.text("value"), r.flag("unchecked")
	if r.err != nil {
		return nil, r.err
	}
	if !unchecked {
		if err := s.checkExists(ctx, value); err != nil {
			return nil, err
		}
	}
	record, err := s.node.PublishName(ctx, value, o)
	if errors.Is(err, node.ErrPrivate) {
		e := Explain(err)
		e.Hint = "a name is public; to make the content public too: p2pnode pin add --with-private CID"
		return nil, e
	}
	return record, err
}

// checkExists reads the block that a reference leads to, so that a mistyped one does not take a site down.
func (s *server) checkExists(ctx context.Context, ref string) error {
	path, err := s.node.ResolvePath(ctx, ref)
	if err != nil {
		return err
	}
	session := s.node.Session(ctx)
	target, err := unixfs.Follow(ctx, session, path)
	if err != nil {
		return err
	}
	_, err = session.Get(ctx, target)
	return err
}

func (s *server) resolveName(ctx context.Context, r *request) (any, error) {
	o := node.ResolveOptions{Fresh: r.flag("fresh"), Once: r.flag("once")}
	if r.err != nil {
		return nil, r.err
	}
	path, err := s.node.ResolveName(ctx, r.text("name"), o)
	return Resolved{path}, err
}
