package control

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// Ref identifies content to read, with a timeout.
type Ref struct {
	Ref     string        // CID, /ipfs/CID/path or ipfs://CID/path
	Timeout time.Duration // 0: until the search ends
}

func (r Ref) query() url.Values {
	q := url.Values{"ref": {r.Ref}}
	if r.Timeout > 0 {
		q.Set("timeout", r.Timeout.String())
	}
	return q
}

// ID returns the node's peer ID and addresses.
func (c *Client) ID(ctx context.Context) (Identity, error) { return get[Identity](ctx, c, "id", nil) }

// Status returns the daemon's status.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, "status", nil)
}

// Stop asks the daemon to shut down, without waiting for it to exit.
func (c *Client) Stop(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, "stop", nil, nil, nil)
}

// Page returns a single-use URL of the daemon's web UI.
func (c *Client) Page(ctx context.Context) (Page, error) { return post[Page](ctx, c, "ui", nil) }

// Transfers returns the running downloads.
func (c *Client) Transfers(ctx context.Context) (Transfers, error) {
	return get[Transfers](ctx, c, "transfers", nil)
}

// List yields the entries of a directory.
func (c *Client) List(ctx context.Context, r Ref) iter.Seq2[Item, error] {
	return items[Item](ctx, c, "ls", r.query())
}

// Pin fetches the DAG below r and pins it.
func (c *Client) Pin(ctx context.Context, r Ref, name string, progress func(Progress)) (Pin, error) {
	return c.pin(ctx, "add", r, "name", name, progress)
}

func (c *Client) pin(ctx context.Context, verb string, r Ref, key, value string, progress func(Progress)) (Pin, error) {
	q := r.query()
	q.Set(key, value)
	var p Pin
	err := c.call(ctx, http.MethodPost, "pin/"+verb, q, on(kindProgress, progress), &p)
	return p, err
}

// UpdatePin replaces the pin old with a pin of r, which keeps its name.
func (c *Client) UpdatePin(ctx context.Context, old string, r Ref, progress func(Progress)) (Pin, error) {
	return c.pin(ctx, "update", r, "old", old, progress)
}

// Unpin removes a pin.
func (c *Client) Unpin(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "pin/rm", url.Values{"ref": {ref}})
}

// Pins yields all pins.
func (c *Client) Pins(ctx context.Context) iter.Seq2[Pin, error] {
	return items[Pin](ctx, c, "pin/ls", nil)
}

// GC removes unreferenced blocks. With dry, it only counts them.
func (c *Client) GC(ctx context.Context, dry bool) (node.GCResult, error) {
	return post[node.GCResult](ctx, c, "gc", url.Values{"dry-run": {strconv.FormatBool(dry)}})
}

// Verify checks every block, and calls problem for each defect.
func (c *Client) Verify(ctx context.Context, problem func(node.VerifyProblem)) (node.VerifyResult, error) {
	var r node.VerifyResult
	err := c.call(ctx, http.MethodPost, "verify", nil, on(kindItem, problem), &r)
	return r, err
}

// Stat is Counters, decoded into the type that node.Node.Stats returns.
func (c *Client) Stat(ctx context.Context) (node.Stats, error) {
	return get[node.Stats](ctx, c, "stat", nil)
}

// Limits returns the bandwidth limits.
func (c *Client) Limits(ctx context.Context) (node.Limits, error) {
	return get[node.Limits](ctx, c, "limits", nil)
}

// SetLimits changes the bandwidth limits immediately, and returns the new ones.
func (c *Client) SetLimits(ctx context.Context, l node.Limits) (node.Limits, error) {
	return post[node.Limits](ctx, c, "limits", url.Values{
		"up":   {strconv.FormatInt(l.UpBytesPerSec, 10)},
		"down": {strconv.FormatInt(l.DownBytesPerSec, 10)},
	})
}

// Peers returns the connected peers.
func (c *Client) Peers(ctx context.Context) (Peers, error) { return get[Peers](ctx, c, "peers", nil) }

// Connect connects to the peer at addr, a multiaddr with /p2p/ID.
func (c *Client) Connect(ctx context.Context, addr string) error {
	return c.call(ctx, http.MethodPost, "peers/connect", url.Values{"addr": {addr}}, nil, nil)
}

// Scores returns the peer score of one peer, given by ID or multiaddr. If peer is empty, it returns all
// misbehaving, banned and allowed peers, lowest score first.
func (c *Client) Scores(ctx context.Context, peer string) (Scores, error) {
	return get[Scores](ctx, c, "peers/score", url.Values{"peer": {peer}})
}

// Ban bans a peer until Allow is called for it.
func (c *Client) Ban(ctx context.Context, peer string) error {
	return c.call(ctx, http.MethodPost, "peers/ban", url.Values{"peer": {peer}}, nil, nil)
}

// Allow lifts a peer's ban and exempts it from automatic bans.
func (c *Client) Allow(ctx context.Context, peer string) error {
	return c.call(ctx, http.MethodPost, "peers/allow", url.Values{"peer": {peer}}, nil, nil)
}

// Doctor diagnoses the node and yields the findings.
func (c *Client) Doctor(ctx context.Context) iter.Seq2[node.Finding, error] {
	return items[node.Finding](ctx, c, "doctor", nil)
}

// DoctorOf diagnoses content (a CID, path or ticket) or a peer (an ID or multiaddr), and yields each finding as it
// is made.
func (c *Client) DoctorOf(ctx context.Context, about string) iter.Seq2[node.Finding, error] {
	return items[node.Finding](ctx, c, "doctor", url.Values{"about": {about}})
}

// Find yields the providers of the content as they are found.
func (c *Client) Find(ctx context.Context, r Ref) iter.Seq2[Provider, error] {
	return items[Provider](ctx, c, "find", r.query())
}

// Provide publishes a provider record for the content in the DHT.
func (c *Client) Provide(ctx context.Context, ref string) error {
	return c.call(ctx, http.MethodPost, "provide", url.Values{"ref": {ref}}, nil, nil)
}

// Offer offers content to a connected peer, given by its ID.
func (c *Client) Offer(ctx context.Context, ref, peer string) error {
	return c.call(ctx, http.MethodPost, "offer", url.Values{"ref": {ref}, "peer": {peer}}, nil, nil)
}

// Offers yields the received offers, oldest first. With follow, it also yields new ones until ctx ends.
func (c *Client) Offers(ctx context.Context, follow bool) iter.Seq2[Offer, error] {
	return items[Offer](ctx, c, "offers", url.Values{"follow": {strconv.FormatBool(follow)}})
}

// Watch calls progress for the fetch with the given id, until the fetch or ctx ends.
func (c *Client) Watch(ctx context.Context, id string, progress func(Progress)) error {
	return c.call(ctx, http.MethodGet, "progress", url.Values{"id": {id}}, on(kindProgress, progress), nil)
}

// ImportCAR stores the blocks of an archive and pins its roots.
func (c *Client) ImportCAR(ctx context.Context, archive io.Reader) (Roots, error) {
	r := imported{Pinned: -1}
	err := c.upload(ctx, "car/import", nil, readerBody(archive), "application/vnd.ipld.car", nil, &r)
	if r.Pinned < 0 { // a daemon that does not say pins all
		r.Pinned = len(r.Roots)
	}
	return Roots(r), err
}
