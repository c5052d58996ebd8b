package control_test

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func membersOf(t *testing.T, c *control.Client, doc string) (list []control.Member) {
	t.Helper()
	for m, err := range c.DocMembers(t.Context(), doc) {
		must.Succeed(t, err)
		list = append(list, m)
	}
	return list
}

func TestRecoveryKeyStaysInTheClient(t *testing.T) {
	api, sent := control.New(newNode(t), control.Options{}), make(chan string, 1)
	c := control.Local(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			sent <- r.URL.Query().Get("recovery")
		}
		api.ServeHTTP(w, r)
	}))
	defer c.Close()
	first, err := c.CreatePrivateDoc(t.Context(), "first", "")
	must.Succeed(t, err)
	key, err := replica.ParseRecoveryKey(first.RecoveryKey)
	must.Succeed(t, err)
	if got := <-sent; got != key.Card().String() {
		t.Errorf("the daemon received %q, want the key's card", got)
	}
	second, err := c.ForkPrivateDoc(t.Context(), "first", "second", key.Card().String())
	if err != nil || second.RecoveryKey != "" || !second.Private {
		t.Fatalf("fork under an existing key: %+v, %v", second, err)
	}
	if got := membersOf(t, c, "second")[1]; got.Role != "recovery" || got.Author != key.Card().Device.String() {
		t.Errorf("the fork's last member is %+v, want the recovery key", got)
	}
}

func TestAPublicDocumentNeedsAChoice(t *testing.T) {
	api := control.New(newNode(t), control.Options{})
	for query, want := range map[string]string{"name=a": "public or private", "name=b&public=false": "public or private", "name=c&public=true": `"name":"c"`} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost/api/v1/doc/create?"+query, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: the answer is %s", query, w.Body)
		}
	}
}

func TestARequestForPrivacyIsNeverIgnored(t *testing.T) {
	api := control.New(newNode(t), control.Options{})
	for _, route := range []string{"create?name=x&private=true", "fork?doc=x&name=y&recovery=p2pcard"} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost/api/v1/doc/"+route, nil))
		if !strings.Contains(w.Body.String(), "creates an unencrypted document") {
			t.Errorf("doc/%s answered %s", route, w.Body)
		}
	}
}

func TestMembersAreGroupedByPerson(t *testing.T) {
	n := newNode(t)
	c := control.Local(control.New(n, control.Options{}))
	defer c.Close()
	card := func(person byte) commit.Card { return newCard(t, commit.Person{person}) }
	docs, err := n.Docs()
	must.Succeed(t, err)
	_, err = docs.CreatePrivate(t.Context(), "notes", replica.PrivateOptions{Recovery: card(0), Members: []commit.Grant{
		{Card: card(1), Role: commit.Write}, {Card: card(2), Role: commit.Read}, {Card: card(2), Role: commit.Manage},
		{Card: card(0), Role: commit.Read, Keeper: true},
	}})
	must.Succeed(t, err)
	var got []string
	for _, m := range membersOf(t, c, "notes") {
		switch {
		case m.Self:
			m.Person = "self"
		case m.Keeper:
			m.Person += "keeper"
		}
		got = append(got, m.Role+":"+strings.TrimRight(m.Person, "0"))
	}
	if got, want := strings.Join(got, " "), "owner:self manage:02 read:02 write:01 read:keeper recovery:"; got != want {
		t.Errorf("members %q, want %q", got, want)
	}
}

func newCard(t *testing.T, person commit.Person) commit.Card {
	_, key, err := ed25519.GenerateKey(nil)
	must.Succeed(t, err)
	return commit.NewCard(key, person)
}

func TestErrorsOfPrivateDocumentsHaveCodes(t *testing.T) {
	for err, want := range map[error]control.Code{
		crdt.ErrLocked: control.CodeAuth, replica.ErrRemoved: control.CodeAuth, crdt.ErrMember: control.CodeNotFound,
		crdt.ErrVersion: control.CodeUsage, replica.ErrPerson: control.CodeUsage,
	} {
		if got := control.Explain(err).Code; got != want {
			t.Errorf("%v: code %d, want %d", err, got, want)
		}
	}
}

// A node that imports an archive stores the commits, but has no key.
func TestALockedDocumentIsNotShownAsEmpty(t *testing.T) {
	owner, stranger, ctx := newClient(t), newClient(t), t.Context()
	_, err := owner.CreatePrivateDoc(ctx, "notes", "")
	must.Succeed(t, err)
	root, title := control.DocPath{Doc: "notes"}, control.DocPath{Doc: "notes", Path: "/title"}
	if v, err := owner.GetDoc(ctx, root); err != nil || string(v) != "{}" {
		t.Errorf("an empty document reads as %s, %v", v, err)
	}
	edit, err := owner.SetDoc(ctx, title, `"Trip"`)
	must.Succeed(t, err)
	archive, err := owner.ExportDoc(ctx, "notes")
	must.Succeed(t, err)
	defer archive.Close()
	if d, err := stranger.ImportDoc(ctx, archive, "notes"); err != nil || d.Locked != 1 {
		t.Fatalf("import: %+v, %v; want one locked commit", d, err)
	}
	for name, read := range map[string]func() (json.RawMessage, error){
		"get":      func() (json.RawMessage, error) { return stranger.GetDoc(ctx, root) },
		"get path": func() (json.RawMessage, error) { return stranger.GetDoc(ctx, title) },
		"at":       func() (json.RawMessage, error) { return stranger.DocAt(ctx, root, edit.Commit) },
	} {
		if v, err := read(); codeOf(err) != control.CodeAuth || !strings.Contains(control.Explain(err).Hint, "not a member") {
			t.Errorf("%s: %s, %+v; want a refusal for the missing key", name, v, control.Explain(err))
		}
	}
	for delta, err := range stranger.WatchDoc(ctx, "notes") {
		if err != nil || delta.Locked != 1 {
			t.Errorf("first delta: %+v, %v; want one locked commit", delta, err)
		}
		break
	}
}
