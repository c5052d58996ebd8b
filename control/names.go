package control

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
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

// routeNames adds the routes for keys and IPNS names.
func (s *server) routeNames(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/key/ls", s.events(s.keys))
	mux.HandleFunc("POST /api/v1/key/gen", s.events(s.generateKey))
	mux.HandleFunc("POST /api/v1/key/import", s.upload(s.importKey))
	mux.HandleFunc("POST /api/v1/key/export", s.events(s.exportKey))
	mux.HandleFunc("POST /api/v1/key/rename", s.events(s.renameKey))
	mux.HandleFunc("POST /api/v1/key/rm", s.events(s.removeKey))
	mux.HandleFunc("GET /api/v1/name/ls", s.events(s.names))
	mux.HandleFunc("POST /api/v1/name/publish", s.events(s.publishName))
	mux.HandleFunc("GET /api/v1/name/resolve", s.events(s.resolveName))
}

// namesClasses returns the rows of classes for keys and names.
func namesClasses() []class {
	unresolved := func(err error) bool { return errors.Is(err, node.ErrNameNotFound) && !errors.Is(err, node.ErrOffline) }
	return []class{
		{CodeNotFound, "to list keys: p2pnode key ls", false, is(node.ErrNoKey)},
		{CodeUsage, "choose another name; to list keys: p2pnode key ls", false, is(node.ErrKeyExists)},
		{CodeNotFound, "a name resolves in its publisher's network, until its record expires; to list connections: p2pnode peers ls", true, unresolved},
		{CodeUsage, "", false, is(node.ErrNameInvalid, node.ErrSequence)},
	}
}

// resolveRef replaces a name in the parameter ref by the path that it leads to, for every route alike.
func (s *server) resolveRef(ctx context.Context, p *params) {
	if ref := p.text("ref"); p.err == nil && node.IsName(ref) {
		var path string
		path, p.err = s.node.ResolveName(ctx, ref, node.ResolveOptions{})
		p.query.Set("ref", path)
	}
}

func (p *params) duration(name string) time.Duration {
	if p.text(name) == "" {
		return 0
	}
	d, err := time.ParseDuration(p.text(name))
	if err != nil || d < 0 {
		p.fail(name, errors.New("use a duration such as 30s"))
	}
	return d
}

func (p *params) number(name string, bits int) uint64 {
	if p.text(name) == "" {
		return 0
	}
	n, err := strconv.ParseUint(p.text(name), 10, bits)
	if err != nil {
		p.fail(name, errors.New("use a whole number that is neither negative nor huge"))
	}
	return n
}

// sendAll sends a list as items, unless there is an error.
func sendAll[T any](out *stream, list []T, err error) (any, error) {
	for i := 0; i < len(list) && err == nil; i++ {
		err = out.item(list[i])
	}
	return nil, err
}

func (s *server) keys(ctx context.Context, _ *params, out *stream) (any, error) {
	keys, err := s.node.Keys(ctx)
	return sendAll(out, keys, err)
}

func (s *server) generateKey(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.KeyOptions{Type: p.text("type"), Bits: int(p.number("bits", 31))}
	if p.err != nil {
		return nil, p.err
	}
	return result(s.node.GenerateKey(ctx, p.text("key"), o))
}

// importKey takes the key from the body, which unlike a URL is in no log or trace.
func (s *server) importKey(ctx context.Context, p *params, r *http.Request, _ *stream) (any, error) {
	data, err := io.ReadAll(io.LimitReader(r.Body, node.KeySizeMax+1))
	if err != nil {
		return nil, err
	}
	return result(s.node.ImportKey(ctx, p.text("key"), data))
}

func (s *server) exportKey(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.ExportOptions{PEM: p.flag("pem")}
	if p.err != nil {
		return nil, p.err
	}
	data, err := s.node.ExportKey(ctx, p.text("key"), o)
	return result(exportedKey{data}, err)
}

func (s *server) renameKey(ctx context.Context, p *params, _ *stream) (any, error) {
	replace := p.flag("replace")
	if p.err != nil {
		return nil, p.err
	}
	return result(s.node.RenameKey(ctx, p.text("key"), p.text("to"), replace))
}

func (s *server) removeKey(ctx context.Context, p *params, _ *stream) (any, error) {
	return result(s.node.RemoveKey(ctx, p.text("key")))
}

func (s *server) names(ctx context.Context, _ *params, out *stream) (any, error) {
	records, err := s.node.Names(ctx)
	return sendAll(out, records, err)
}

// publishName takes the parameter value, not ref: a name that points at another must stay unresolved.
func (s *server) publishName(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.PublishOptions{Key: p.text("key"), Lifetime: p.duration("lifetime"), TTL: p.duration("ttl"), Sequence: p.number("sequence", 63)}
	if o.TTL == 0 && p.text("ttl") != "" {
		o.TTL = -1
	}
	value, unchecked := p.text("value"), p.flag("unchecked")
	if p.err != nil {
		return nil, p.err
	}
	if !unchecked {
		if err := s.checkExists(ctx, value); err != nil {
			return nil, err
		}
	}
	r, err := s.node.PublishName(ctx, value, o)
	if errors.Is(err, node.ErrPrivate) {
		e := Explain(err)
		e.Hint = "a name is public; to make the content public too: p2pnode pin add CID"
		return nil, e
	}
	return result(r, err)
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

func (s *server) resolveName(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.ResolveOptions{Fresh: p.flag("fresh"), Once: p.flag("once")}
	if p.err != nil {
		return nil, p.err
	}
	path, err := s.node.ResolveName(ctx, p.text("name"), o)
	return result(Resolved{path}, err)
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
func (c *Client) ImportKey(ctx context.Context, label string, encoded []byte) (k node.Key, err error) {
	err = c.upload(ctx, "key/import", url.Values{"key": {label}}, readerBody(strings.NewReader(string(encoded))), "application/octet-stream", nil, &k)
	return k, err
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

// PublishOptions configure PublishName. See [node.PublishOptions] for the first four.
type PublishOptions struct {
	Key           string
	Lifetime, TTL time.Duration
	Sequence      uint64
	Unchecked     bool // the content need not be found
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

// settleRef resolves a name in a transfer's ref once, so that a repeated request continues with the same content.
func (t *transfer) settleRef(ctx context.Context) error {
	ref := t.query.Get("ref")
	if !node.IsName(ref) {
		return nil
	}
	r, err := get[Resolved](ctx, t.c, "name/resolve", url.Values{"name": {ref}, "timeout": {t.query.Get("timeout")}})
	if err == nil {
		t.query.Set("ref", r.Path)
	}
	return err
}
