//go:build campaign

package events

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// request is one use of a protocol by the client.
type request func(context.Context) error

// row is a protocol.
type row struct {
	name     string
	prefixes []string // of its IDs
	// begin sets the two up, and returns a function that prepares a new request.
	begin func(*world) func() request
	once  bool          // two nodes can make only one such request
	lead  time.Duration // from the start of a request to its middle
}

func (r row) covers(id protocol.ID) bool {
	return slices.ContainsFunc(r.prefixes, func(p string) bool { return strings.HasPrefix(string(id), p) })
}

var rows = []row{
	{name: "dht", prefixes: []string{"/p2pnode/test/kad/"}, begin: each(provide)},
	{name: "bitswap", prefixes: []string{"/ipfs/bitswap/"}, begin: each(fetchBlock)},
	{name: "swarm", prefixes: []string{"/p2pnode/swarm/"}, begin: each(fetchFile), lead: 10 * latency},
	{name: "ticket", prefixes: []string{"/p2pnode/ticket/"}, begin: each(fetchTicket)},
	{name: "head", prefixes: []string{"/p2pnode/head/"}, begin: followHead},
	{name: "receipt", prefixes: []string{"/p2pnode/receipt/"}, begin: sendReceipt},
	{name: "vouch", prefixes: []string{"/p2pnode/vouch/"}, begin: readForStranger},
	{name: "web", prefixes: []string{"/p2pnode/web/"}, begin: hostLink},
	{name: "web block", prefixes: []string{"/p2pnode/web-block/"}, begin: visitCachedLink},
	{name: "web visits", prefixes: []string{"/p2pnode/web-visits/"}, begin: reportVisit},
	{name: "web thumbnail", prefixes: []string{"/p2pnode/web-thumbnail/"}, begin: askThumbnail},
	{name: "web upload", prefixes: []string{"/p2pnode/web-upload/"}, begin: openTunnel},
	{name: "gossip", prefixes: []string{"/meshsub/", "/floodsub/", "/p2pnode/internet/meshsub/"}, begin: publish},
	{name: "document", prefixes: []string{"/p2pnode/crdt/sync/1", "/p2pnode/crdt/hello/"}, begin: func(w *world) func() request {
		return edit(w, must.Get(w.server.docs.CreatePublic(w.ctx, "notes")))
	}},
	{name: "private document", prefixes: []string{"/p2pnode/crdt/sync/2"}, begin: func(w *world) func() request {
		return edit(w, w.server.createPrivate("notes", replica.NewRecoveryKey()))
	}},
	{name: "attachment", prefixes: []string{"/p2pnode/attachment/"}, begin: fetchAttachment},
	{name: "attachment copy", prefixes: []string{"/p2pnode/attachment-copy/"}, begin: each(confirmCopy), once: true},
	{name: "keeper", prefixes: []string{"/p2pnode/crdt/keeper/"}, begin: each(addKeeper)},
	{name: "link", prefixes: []string{"/p2pnode/crdt/sync/2"}, begin: each(link), once: true},
	{name: "recovery", prefixes: []string{"/p2pnode/crdt/recovery/"}, begin: each(recoverDoc)},
}

// exempt are the protocols that need no row.
var exempt = row{prefixes: []string{
	"/ipfs/id/", "/ipfs/ping/", "/libp2p/autonat/", "/libp2p/circuit/", "/libp2p/dcutr", // they make the connections
	"/p2pnode/ending/",                       // without its answer, the blocks are fetched
	"/p2pnode/lanes/", "/p2pnode/abandoned/", // hints, which may be lost
	"/p2pnode/crdt/farewell/", // the next writer is asked, and Leave reports if none has answered
	"/p2pnode/member/",        // a label, which carries nothing
	"/p2pnode/trace/",         // each receipt has a stream of its own, and may be lost
}}

func TestEveryProtocolHasARow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.client = w.newSide(t, event{}, node.Options{})
		w.server = w.newSide(t, event{}, node.Options{Relay: true, KeepFor: []peer.ID{w.client.ID()}, TracerProvider: sdktrace.NewTracerProvider()})
		publish(w)
		hostLink(w)
		time.Sleep(time.Minute)
		for _, id := range w.server.host.Mux().Protocols() {
			if !exempt.covers(id) && !slices.ContainsFunc(rows, func(r row) bool { return r.covers(id) }) {
				t.Errorf("%s has no row", id)
			}
		}
	})
}

// each is row.begin without any setup.
func each(prepare func(*world) request) func(*world) func() request {
	return func(w *world) func() request { return func() request { return prepare(w) } }
}

func random(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

func (s *side) add(size int, o node.AddOptions) cid.Cid {
	return must.Get(s.Add(s.w.ctx, bytes.NewReader(random(size)), o)).Cid
}

func (s *side) createPrivate(name string, key replica.RecoveryKey) *replica.Doc {
	return must.Get(s.docs.CreatePrivate(s.w.ctx, name, replica.PrivateOptions{Recovery: key.Card()}))
}

func (s *side) set(key string, value any) commit.ID {
	return must.Get(must.Get(s.docs.Open(s.w.ctx, "notes")).Update(s.w.ctx, func(tx *crdt.Tx) error { tx.Set(key, value); return nil }))
}

func (s *side) await(ctx context.Context, id commit.ID) error {
	d, err := s.docs.Open(ctx, "notes")
	if err != nil {
		return err
	}
	return errors.Join(until(ctx, "edit", func() (has bool) { has, err = d.Has(ctx, id); return has || err != nil }), err)
}

func drain(r io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(errOf(io.Copy(io.Discard, r)), r.Close())
}

// provide adds its block within the request. An earlier add would publish the provider record before the event.
func provide(w *world) request {
	return func(ctx context.Context) error {
		client, server := w.client.Node, w.server.Node
		added, err := client.Add(ctx, bytes.NewReader(random(100)), node.AddOptions{})
		if err != nil {
			return err
		}
		for { // the record is published, and an empty routing table refilled, in the background
			for _, err := range server.FindProviders(ctx, added.Cid) {
				if !errors.Is(err, dht.ErrNoPeers) {
					return err
				}
			}
			if !backoff.Sleep(ctx, time.Second/2) {
				return fmt.Errorf("no provider; the client has %+v", client.Stats().DHT)
			}
		}
	}
}

func fetchBlock(w *world) request {
	c := w.server.add(10e3, node.AddOptions{})
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return errOf(w.client.Session(ctx).Get(ctx, c))
	}
}

func fetchFile(w *world) request {
	small := build.V1_2025
	small.ChunkSize = 16 << 10
	c := w.server.add(600e3, node.AddOptions{Profile: small})
	return func(ctx context.Context) error { return drain(w.client.OpenFile(ctx, unixfs.Path{Root: c})) }
}

func fetchTicket(w *world) request {
	c := w.server.add(10e3, node.AddOptions{Share: &node.ShareOptions{}})
	text := must.Get(w.server.Ticket(w.ctx, c))
	return func(ctx context.Context) error {
		client := w.client.Node
		if _, err := client.OpenTicket(ctx, text); err != nil {
			return err
		}
		return drain(client.OpenFile(ctx, unixfs.Path{Root: c}))
	}
}

// publish repeats messages until one has passed each way, since gossip may lose any.
func publish(w *world) func() request {
	var heard sync.Map
	for _, s := range []*side{w.client, w.server} {
		s.started = func() {
			go func(n *node.Node) {
				for m := range n.Subscribe(w.ctx, "news", nil) {
					heard.Store(string(n.ID())+string(m.Data), true)
				}
			}(s.Node)
		}
		s.started()
	}
	return func() request {
		return func(ctx context.Context) error {
			both := []*node.Node{w.client.Node, w.server.Node}
			for i, from := range both {
				for text, ok := rand.Text(), false; !ok; _, ok = heard.Load(string(both[1-i].ID()) + text) {
					if _, err := both[1-i].Topics(ctx); err != nil {
						return err // the subscriber has stopped
					}
					if _, err := from.PublishMessage(ctx, "news", []byte(text)); err != nil {
						return err
					}
					time.Sleep(time.Second / 2)
				}
			}
			return nil
		}
	}
}

func (w *world) join(d *replica.Doc) {
	must.Get(w.client.JoinDoc(w.ctx, must.Get(w.server.ShareDoc(w.ctx, d.ID().String(), node.DocShareOptions{Role: commit.Write})), "notes"))
}

// edit makes one edit on each side, and never repeats it. The server's is too large for an announcement.
func edit(w *world, d *replica.Doc) func() request {
	w.join(d)
	return func() request {
		edits := sync.OnceValues(func() (_, _ commit.ID) { return w.client.set("a", rand.Text()), w.server.set("b", random(8e3)) })
		return func(ctx context.Context) error {
			client, server := *w.client, *w.server
			small, large := edits()
			return errors.Join(server.await(ctx, small), client.await(ctx, large))
		}
	}
}

func fetchAttachment(w *world) func() request {
	w.join(w.server.createPrivate("notes", replica.NewRecoveryKey()))
	return func() request {
		blob := must.Get(w.server.Attach(w.ctx, bytes.NewReader(random(10e3)), "file"))
		must.Do(w.client.await(w.ctx, w.server.set("file", blob)))
		return func(ctx context.Context) error { return drain(w.client.OpenAttachment(ctx, blob)) }
	}
}

// confirmCopy polls, as an app's status does: a question without an answer is no error.
func confirmCopy(w *world) request {
	doc := w.server.createPrivate("notes", replica.NewRecoveryKey())
	id := doc.ID()
	w.join(doc)
	blob := must.Get(w.client.Attach(w.ctx, bytes.NewReader(random(10e3)), "file"))
	must.Do(w.server.await(w.ctx, w.client.set("file", blob)))
	must.Do(w.server.FetchAttachments(w.ctx, id))
	return func(ctx context.Context) error {
		for {
			brief, cancel := context.WithTimeout(ctx, 3*time.Second)
			_ = w.client.ConfirmAttachments(brief, id)
			cancel()
			if status, err := w.client.Attachments(ctx, id); err != nil || status.Copied[blob.Root] || !backoff.Sleep(ctx, latency) {
				return errors.Join(err, ctx.Err())
			}
		}
	}
}

func addKeeper(w *world) request {
	id := w.client.createPrivate("", replica.NewRecoveryKey()).ID()
	return func(ctx context.Context) error {
		return must.Get(w.client.docs.Open(w.ctx, id.String())).AddKeeper(ctx, w.server.info())
	}
}

func link(w *world) request {
	ticket := must.Get(w.server.Link(w.ctx, node.LinkOptions{}))
	return func(ctx context.Context) error { return w.client.JoinLink(ctx, ticket, "") }
}

func recoverDoc(w *world) request {
	key := replica.NewRecoveryKey()
	id := w.server.createPrivate("", key).ID()
	return func(ctx context.Context) error {
		docs, from := w.client.docs, w.server.info()
		if ids, err := docs.ListRecoverable(ctx, key, from); !slices.Contains(ids, id) {
			return errors.Join(errors.New("not listed"), err)
		}
		_, _, err := docs.Recover(ctx, key, replica.RecoverOptions{Doc: id, From: []peer.AddrInfo{from}})
		return err
	}
}
