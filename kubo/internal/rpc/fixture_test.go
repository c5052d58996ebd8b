package rpc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"net/url"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// fixture is a node behind the RPC, on loopback.
type fixture struct {
	t    *testing.T
	node *node.Node
	url  string // of the listener
}

// newFixture serves an offline node with a repo on disk.
func newFixture(t *testing.T) *fixture {
	return serve(t, openNode(t, node.Options{Repo: t.TempDir(), Offline: true}), Options{})
}

func openNode(t *testing.T, o node.Options) *node.Node {
	t.Helper()
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func serve(t *testing.T, n *node.Node, o Options) *fixture {
	t.Helper()
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := NewServer(n, l.Addr(), o)
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return &fixture{t, n, "http://" + l.Addr().String()}
}

// sent is a part of a request's body; kind is its Content-Type, and may be empty.
type sent struct{ name, data, kind string }

// request makes a call such as "cat?arg=CID".
func (f *fixture) request(call string, parts ...sent) *http.Request {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, p := range parts {
		w, _ := form.CreatePart(textproto.MIMEHeader{
			"Content-Disposition": {fmt.Sprintf(`form-data; name="file"; filename="%s"`, url.QueryEscape(p.name))},
			"Content-Type":        {p.kind},
		})
		io.WriteString(w, p.data)
	}
	if len(parts) > 0 {
		form.Close()
	}
	r, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, f.url+prefix+call, &body)
	if err != nil {
		f.t.Fatal(err)
	}
	if len(parts) > 0 {
		r.Header.Set("Content-Type", form.FormDataContentType())
	}
	return r
}

// try returns the answer's body, and an error for a status other than 200 or a broken connection.
func (f *fixture) try(call string, parts ...sent) (string, error) {
	resp, err := http.DefaultClient.Do(f.request(call, parts...))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return string(body), fmt.Errorf("%s: status %d, read error %v: %.2000s", call, resp.StatusCode, err, body)
	}
	return string(body), nil
}

// must returns the body of a call that has to succeed.
func (f *fixture) must(call string, parts ...sent) string {
	f.t.Helper()
	body, err := f.try(call, parts...)
	if err != nil {
		f.t.Fatal(err)
	}
	return body
}

// fails checks that a call fails with these words.
func (f *fixture) fails(words, call string, parts ...sent) {
	f.t.Helper()
	if body, err := f.try(call, parts...); err == nil || !strings.Contains(err.Error(), words) {
		f.t.Errorf("%s: got %.200q and the error %v, want one with %q", call, body, err, words)
	}
}

// objects decodes the objects of a call that has to succeed.
func objects[T any](f *fixture, call string, parts ...sent) (list []T) {
	f.t.Helper()
	for d := json.NewDecoder(strings.NewReader(f.must(call, parts...))); d.More(); {
		var v T
		if err := d.Decode(&v); err != nil {
			f.t.Fatalf("%s: %v", call, err)
		}
		list = append(list, v)
	}
	return list
}
