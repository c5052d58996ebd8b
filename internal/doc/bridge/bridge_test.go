package bridge_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const editorID = "0123456789abcdef"

// A tab speaks the protocol without the client.
type tab struct {
	t    *testing.T
	conn *websocket.Conn
	id   int
}

type reply struct {
	ID    int
	Value json.RawMessage
	Error struct{ Code, Message string }
}

func (d *device) socketURL() string {
	return strings.Replace(d.url, "http", "ws", 1) + "/p2pnode/socket"
}

// newTab opens the note, always as the same editor.
func (d *device) newTab() *tab {
	conn, _, err := new(websocket.Dialer).DialContext(d.t.Context(), d.socketURL()+"?token="+token, nil)
	must.Succeed(d.t, err)
	d.t.Cleanup(func() { conn.Close() })
	p := &tab{t: d.t, conn: conn}
	if r := p.ask("open", "note", "null"); r.Error.Code != "" {
		d.t.Fatal(r.Error)
	}
	return p
}

// ask returns the first reply to a request.
func (p *tab) ask(op, name, args string) (r reply) {
	p.t.Helper()
	p.id++
	must.Succeed(p.t, p.conn.WriteJSON(object{"id": p.id, "op": op, "name": name, "editor": editorID, "args": json.RawMessage(args)}))
	must.Succeed(p.t, p.conn.SetReadDeadline(time.Now().Add(chromium.Patience)))
	for r.ID != p.id {
		r = reply{}
		must.Succeed(p.t, p.conn.ReadJSON(&r))
	}
	return r
}

// typeAt returns the changes that answer a delta, or the error's code.
func (p *tab) typeAt(seq int, again bool, base app.Version, delta string) string {
	p.t.Helper()
	r := p.ask("exchange", "", fmt.Sprintf(`{"seq": %d, "again": %t, "base": %q, "texts": [{"path": ["Body"]}], "action": "type", "delta": %s}`, seq, again, base, delta))
	var a struct{ Changes []json.RawMessage }
	if json.Unmarshal(r.Value, &a) != nil || len(a.Changes) == 0 {
		return r.Error.Code
	}
	return string(a.Changes[0])
}

func (d *device) version() app.Version { return must.Get(d.doc.Read(d.t.Context())).Version }

func TestOtherOriginsAndWrongTokensGetNothing(t *testing.T) {
	d := newDevice(t, nil)
	for _, c := range []struct {
		query  string
		header http.Header
		want   int
	}{
		{"", nil, http.StatusUnauthorized},
		{"?token=", nil, http.StatusUnauthorized},
		{"?token=secre", nil, http.StatusUnauthorized},
		{"?token=secret", http.Header{"Origin": {"https://example.org"}}, http.StatusForbidden},
		{"?token=secret", http.Header{"Origin": {"http://127.0.0.1:1"}}, http.StatusForbidden},
		{"?token=secret", http.Header{"Origin": {"null"}}, http.StatusForbidden},
		{"?token=secret", http.Header{"Sec-Fetch-Site": {"same-site"}}, http.StatusForbidden},
		{"?token=secret", http.Header{"Host": {"example.org"}, "Origin": {"http://example.org"}}, http.StatusForbidden},
	} {
		_, response, err := new(websocket.Dialer).DialContext(t.Context(), d.socketURL()+c.query, c.header)
		if response == nil || response.StatusCode != c.want {
			t.Errorf("%q with %v: got %v, %v, want %d", c.query, c.header, response, err, c.want)
		}
	}
}

func TestAPageUsesOnlyWhatIsOffered(t *testing.T) {
	d := newDevice(t, nil)
	p := d.newTab()
	base := fmt.Sprintf(`"base": %q, `, d.version())
	for i, c := range []struct{ op, name, args, want string }{
		{"open", "other", "null", "other"},
		{"open", "note", "1", "undo history"},
		{"open", "note", `"` + strings.Repeat("x", 65) + `"`, "undo history"},
		{"call", "other", "null", "does not offer"},
		{"call", "double", `"x"`, "read arguments"},
		{"feed", "other", "null", "does not offer"},
		{"junk", "", "null", "does not offer"},
		{"exchange", "", "[]", "read edit"},
		{"exchange", "", `{"texts": [{"path": ["Fixed"]}]}`, "HandlerOptions.Texts"},
		{"exchange", "", `{"texts": [{"path": []}]}`, "HandlerOptions.Texts"},
		{"exchange", "", `{"texts": [` + strings.Repeat(`{"path": ["Body"]},`, 256) + `{}]}`, "the limit is 256"},
		{"exchange", "", `{"base": "junk"}`, "version"},
		{"exchange", "", `{"action": "edit", "name": "other"}`, "HandlerOptions.Edits"},
		{"exchange", "", `{` + base + `"action": "type", "text": -1}`, "names no text"},
		{"exchange", "", `{` + base + `"action": "type", "texts": [{"path": ["Body"]}], "delta": [{"retain": 9}, {"insert": "x"}]}`, "outside"},
	} {
		args := strings.Replace(c.args, "{", fmt.Sprintf(`{"seq": %d, `, i), 1)
		if got := p.ask(c.op, c.name, args).Error.Message; !strings.Contains(got, c.want) {
			t.Errorf("%s %s %.80s: got %q, want %q in it", c.op, c.name, c.args, got, c.want)
		}
	}

	// The open document is the first of a tab's 256 requests.
	for range 255 {
		p.ask("feed", "note", "null")
	}
	if got := p.ask("call", "double", "1").Error.Message; !strings.Contains(got, "at most 256") {
		t.Errorf("a request beyond the limit: %q", got)
	}
}

func TestTheAnswerTellsEqualLettersApart(t *testing.T) {
	d := newDevice(t, nil)
	p := d.newTab()
	seq := 0
	for _, c := range []struct {
		text        string
		pos, count  int // of the peer's splice, which is stored first
		peer        string
		typed, want string
	}{
		{"aa", 0, 0, "a", `[{"retain":2},{"insert":"a"}]`, `[{"insert":"a"}]`},
		{"aa", 2, 0, "a", `[{"retain":2},{"insert":"a"}]`, `[{"retain":3},{"insert":"a"}]`},
		{"aa", 0, 1, "", `[{"retain":1},{"insert":"a"}]`, `[{"delete":1}]`},
		{"(x)", 1, 1, "B", `[{"retain":2},{"insert":"M"}]`, `[{"retain":1},{"delete":1},{"retain":1},{"insert":"B"}]`},
		{"🙂ab", 2, 2, "", `[{"retain":2},{"insert":"🙂"},{"delete":1}]`, `[{"retain":4},{"delete":1}]`},
		{"ab", 0, 1, "", `[{"delete":1}]`, `[]`},
	} {
		d.replace(c.text)
		base := d.version()
		seq++
		p.ask("exchange", "", fmt.Sprintf(`{"seq": %d, "base": %q}`, seq, base))
		d.splice(c.pos, c.count, c.peer)
		seq++
		if got := p.typeAt(seq, false, base, c.typed); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestARepeatedEditAppliesOnce(t *testing.T) {
	d := newDevice(t, nil)
	has := func(want string) {
		t.Helper()
		if got := d.read().Body.String(); got != want {
			t.Fatalf("the text is %q, want %q", got, want)
		}
	}
	const letter = `[{"insert": "a"}]`

	base, old := d.version(), d.newTab()
	first := old.typeAt(1, false, base, letter)
	p := d.newTab()
	if again := p.typeAt(1, true, base, letter); again != first {
		t.Errorf("the repetition gets %s, and the first %s", again, first)
	}
	has("a")

	// The request itself is lost, while a peer types the same letter. The old connection then delivers its copy.
	second := d.version()
	d.splice(0, 0, "a")
	p.typeAt(2, true, second, letter)
	old.typeAt(2, false, second, letter)
	old.typeAt(1, false, base, letter)
	has("aaa")

	// After a restart the text decides.
	base = d.version()
	p.typeAt(3, false, base, `[{"insert": "b"}]`)
	d.restart()
	d.newTab().typeAt(3, true, base, `[{"insert": "b"}]`)
	has("baaa")
	d.restart()
	d.newTab().typeAt(4, true, d.version(), `[{"insert": "c"}]`)
	has("cbaaa")
	d.restart()
	r := d.newTab().ask("exchange", "", `{"seq": 5, "again": true, "action": "edit", "name": "add", "args": 1}`)
	if !strings.Contains(r.Error.Message, "may have saved") || d.read().Count != 0 {
		t.Errorf("a doubtful edit: %+v, and the count is %d", r.Error, d.read().Count)
	}
}

func TestTheAppExplainsErrors(t *testing.T) {
	d := newDevice(t, nil)
	p := d.newTab()
	response := must.Get(http.Post(d.url+"/p2pnode/files/"+editorID, "", strings.NewReader(strings.Repeat("x", 101))))
	defer response.Body.Close()

	for _, got := range []string{string(must.Get(io.ReadAll(response.Body))), p.ask("open", "other", "null").Error.Message} {
		if !strings.HasPrefix(got, "explained: ") {
			t.Errorf("the page gets %q", got)
		}
	}
}

func TestAttachments(t *testing.T) {
	d := newDevice(t, nil)
	send := func(method, path, body string) (*http.Response, string) {
		response := must.Get(http.DefaultClient.Do(must.Get(http.NewRequestWithContext(t.Context(), method, d.url+"/p2pnode/files/"+path, strings.NewReader(body)))))
		defer response.Body.Close()
		return response, string(must.Get(io.ReadAll(response.Body)))
	}
	if r, _ := send("POST", editorID, "GIF89a"); r.StatusCode != http.StatusForbidden {
		t.Errorf("an upload without an open document: %s", r.Status)
	}
	d.newTab()
	if r, _ := send("POST", editorID, strings.Repeat("x", 101)); r.StatusCode != http.StatusBadRequest || d.read().Files.Len() > 0 {
		t.Errorf("an upload beyond the limit: %s", r.Status)
	}

	for content, want := range map[string]string{
		"GIF89a":                    "image/gif ",
		"<script>alert(1)</script>": "application/octet-stream attachment",
		"<svg onload=alert(1)>":     "application/octet-stream attachment",
	} {
		var blob app.Blob
		_, answer := send("POST", editorID+"?name=x.html", content)
		must.Succeed(t, json.Unmarshal([]byte(answer), &blob))
		r, body := send("GET", editorID+"/"+blob.Root.String(), "")
		got := r.Header.Get("Content-Type") + " " + r.Header.Get("Content-Disposition")
		isInert := r.Header.Get("Content-Security-Policy") == "sandbox; default-src 'none'" && r.Header.Get("X-Content-Type-Options") == "nosniff"
		if body != content || got != want || !isInert {
			t.Errorf("%s: got %q with %v", content, body, r.Header)
		}
		if r, _ := send("GET", "another/"+blob.Root.String(), ""); r.StatusCode != http.StatusForbidden {
			t.Errorf("a download without an open document: %s", r.Status)
		}
	}
}
