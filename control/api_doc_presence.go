package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/url"
	"strconv"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Presence is the state of one session of a member, such as a window with its cursor.
type Presence struct {
	Member  string          `json:"member"` // the person's key
	Device  string          `json:"device"`
	Session string          `json:"session"`
	Local   bool            `json:"local,omitempty"` // it is of this device
	State   json.RawMessage `json:"state"`           // null if the member has sent something other than JSON
}

// Presences lists the sessions that are present in a document.
type Presences struct {
	Presences []Presence `json:"presences"`
}

// Online says whether a node's documents sync.
type Online struct {
	Online bool `json:"online"`
}

// SetPresence shows a session's state to the members of a private document for 12 seconds: set it again every 5. An
// empty state ends the session.
func (c *Client) SetPresence(ctx context.Context, doc, session string, state json.RawMessage) error {
	return c.command(ctx, "doc/presence", url.Values{"doc": {doc}, "session": {session}, "state": {string(state)}})
}

// Presences yields the sessions of all members, at once and after every change, until ctx ends.
func (c *Client) Presences(ctx context.Context, doc string) iter.Seq2[Presences, error] {
	return items[Presences](ctx, c, "doc/presences", url.Values{"doc": {doc}})
}

// DocsOnline reports whether the node's documents sync.
func (c *Client) DocsOnline(ctx context.Context) (Online, error) {
	return get[Online](ctx, c, "doc/online", nil)
}

// SetDocsOnline stops or resumes the sync of all documents, until the node restarts. Edits work either way.
func (c *Client) SetDocsOnline(ctx context.Context, online bool) (Online, error) {
	return post[Online](ctx, c, "doc/online", url.Values{"online": {strconv.FormatBool(online)}})
}

func isJSON(data []byte) bool { return utf8.Valid(data) && json.Valid(data) }

// docSetPresence sets or renews a session's state. Without a state it ends the session.
func (s *server) docSetPresence(ctx context.Context, r *request) (any, error) {
	var state []byte
	if text := r.text("state"); text != "" {
		state = []byte(text)
		if !isJSON(state) {
			r.refuse("state", errors.New("use JSON in UTF-8"))
		}
	}
	if r.text("session") == "" {
		r.refuse("session", errors.New("choose a name, such as a random ID"))
	}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	return nil, d.SetPresence(ctx, r.text("session"), state)
}

func (s *server) docPresences(ctx context.Context, r *request, d *replica.Doc) (any, error) {
	err := sendEach(r.out, d.Presences(ctx), func(all []replica.Presence) Presences { return Presences{convert(all, presenceOf)} })
	return nil, cmp.Or(err, ctx.Err())
}

func presenceOf(x replica.Presence) Presence {
	p := Presence{Member: x.Person.String(), Device: x.Device.String(), Session: x.Session, Local: x.Local}
	if isJSON(x.State) {
		p.State = x.State
	}
	return p
}

func (s *server) docOnline(_ context.Context, _ *request, docs *replica.Replica) (any, error) {
	return Online{docs.Online()}, nil
}

func (s *server) docSetOnline(_ context.Context, r *request) (any, error) {
	online := r.flag("online")
	if r.text("online") == "" {
		r.refuse("online", errors.New("use true or false"))
	}
	if r.err != nil {
		return nil, r.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	docs.SetOnline(online)
	return Online{online}, nil
}
