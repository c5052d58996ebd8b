package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// params reads the query of a request. The first malformed parameter is kept in err, so that a route can read all of
// them and check for an error once.
type params struct {
	query url.Values
	err   error
}

// typeForm is how a browser, and curl, send parameters in a body.
const typeForm = "application/x-www-form-urlencoded"

// addForm reads parameters that are too long for a query from the body. Those in the query count first.
func (p *params) addForm(w http.ResponseWriter, r *http.Request, limit int64) {
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != typeForm {
		return
	}
	data, err := io.ReadAll(r.Body)
	var form url.Values
	if err == nil {
		form, err = url.ParseQuery(string(data))
	}
	if err != nil {
		p.err = &Error{Code: CodeUsage, Message: fmt.Sprintf("read parameters in the body: %v", err), cause: err}
	}
	for name, values := range form {
		p.query[name] = append(p.query[name], values...)
	}
}

// fail records that a parameter is invalid, and quotes its value.
func (p *params) fail(name string, err error) {
	p.record(name, fmt.Sprintf("invalid %s %q: %v", name, p.text(name), err), err)
}

// refuse is fail for a parameter that is missing, repeated or too long to quote.
func (p *params) refuse(name string, err error) {
	p.record(name, fmt.Sprintf("invalid %s: %v", name, err), err)
}

func (p *params) record(name, message string, err error) {
	if p.err != nil {
		return
	}
	var path *unixfs.PathError
	if errors.As(err, &path) {
		p.err = err
		return
	}
	p.err = &Error{Code: CodeUsage, Message: message, Param: name, cause: err}
}

func (p *params) text(name string) string { return p.query.Get(name) }

func (p *params) flag(name string) bool {
	text := p.query.Get(name)
	if text == "" {
		return false
	}
	v, err := strconv.ParseBool(text)
	if err != nil {
		p.fail(name, errors.New("use true or false"))
	}
	return v
}

// size reads a number of bytes. It returns missing for an absent parameter.
func (p *params) size(name string, missing int64) int64 {
	text := p.query.Get(name)
	if text == "" {
		return missing
	}
	v, err := strconv.ParseInt(text, 10, 64)
	if err != nil || v < 0 {
		p.fail(name, errors.New("use a number of bytes"))
	}
	return v
}

func (p *params) path() unixfs.Path {
	v, err := unixfs.ParsePath(p.query.Get("ref"))
	if err != nil {
		p.fail("ref", err)
	}
	return v
}

// cid reads a reference that must be a CID without a path.
func (p *params) cid() cid.Cid {
	v := p.path()
	if len(v.Segments) > 0 {
		p.fail("ref", errors.New("use a CID without a path"))
	}
	return v.Root
}

// peer reads a peer ID, or an address that ends with one.
func (p *params) peer() peer.ID {
	text := p.text("peer")
	if i := strings.LastIndex(text, "/p2p/"); i >= 0 {
		text = text[i+len("/p2p/"):]
	}
	id, err := peer.Decode(text)
	if err != nil {
		p.fail("peer", errors.New("use a peer ID, such as 12D3KooW…, or a multiaddr that ends with one"))
	}
	return id
}

func (p *params) profile(absent build.Profile) build.Profile {
	name := p.query.Get("profile")
	if name == "" {
		return absent
	}
	v, err := build.ProfileByName(name)
	if err != nil {
		p.fail("profile", err)
	}
	return v
}

// deadline applies the parameter timeout to ctx. The server enforces it, because the client could not tell which step
// timed out.
func (p *params) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	d := p.duration("timeout")
	if d <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d)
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

// patience reads the parameters wait and resumed. notify may be nil.
func (p *params) patience(ctx context.Context, notify func(redial.State)) context.Context {
	limit := p.duration("wait")
	if limit <= 0 {
		return ctx
	}
	return redial.WithPatience(ctx, redial.Patience{Limit: limit, Resumed: p.flag("resumed"), Notify: notify})
}

// keys reads the parameter path, a JSON Pointer, as a list of keys. The document's root has none.
func (p *params) keys() []string {
	text := p.query.Get("path")
	if text == "" || text == "/" {
		return nil
	}
	if text[0] != '/' {
		p.fail("path", errors.New("begin the path with /, as in /title"))
		return nil
	}
	keys := strings.Split(text[1:], "/")
	for i := range keys {
		keys[i] = strings.NewReplacer("~1", "/", "~0", "~").Replace(keys[i])
	}
	return keys
}

// place is keys for a path that must not be the document's root.
func (p *params) place() []string {
	path := p.keys()
	if len(path) == 0 {
		p.fail("path", errors.New("name a key, as in /title"))
	}
	return path
}

// heads reads the IDs of commits.
func (p *params) heads() (ids []commit.ID) {
	for _, text := range p.query["head"] {
		id, err := replica.ParseID(text)
		if err != nil {
			p.refuse("head", fmt.Errorf("%q is not the CID of a commit", text))
			return nil
		}
		ids = append(ids, id)
	}
	return ids
}
