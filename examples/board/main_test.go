package main

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// TestMain makes the test binary a board, so that a test can kill and restart one.
func TestMain(m *testing.M) {
	if os.Getenv("BOARD_PROCESS") == "" {
		os.Exit(m.Run())
	}
	go func() {
		io.Copy(io.Discard, os.Stdin) // until the test has ended
		os.Exit(1)
	}()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

type object = map[string]any

type process struct {
	t       *testing.T
	cmd     *exec.Cmd
	dir     string
	url     *url.URL
	printed string // before the URL
}

// start starts a board on loopback.
func start(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	args = append([]string{"-dir", dir, "-port", "0", "-listen", "/ip4/127.0.0.1/tcp/0", "-no-mdns"}, args...)
	p := &process{t: t, dir: dir, cmd: exec.Command(os.Args[0], args...)}
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), "BOARD_PROCESS=1"), os.Stderr
	_, err := p.cmd.StdinPipe()
	must.Succeed(t, err)
	out, err := p.cmd.StdoutPipe()
	must.Succeed(t, err)
	must.Succeed(t, p.cmd.Start())
	t.Cleanup(p.kill)
	for lines := bufio.NewScanner(out); lines.Scan(); p.printed += lines.Text() {
		if address, ok := strings.CutPrefix(lines.Text(), "Open "); ok {
			p.url, err = url.Parse(address)
			must.Succeed(t, err)
			return p
		}
	}
	t.Fatalf("the board has printed no URL: %s", p.printed)
	return nil
}

func (p *process) kill() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

// request sends a request with headers in pairs.
func (p *process) request(method, path, body string, headers ...string) *http.Response {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.url.Host+path, strings.NewReader(body))
	must.Succeed(p.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	response, err := http.DefaultClient.Do(r)
	must.Succeed(p.t, err)
	p.t.Cleanup(func() { response.Body.Close() })
	return response
}

// A socket is a tab without a browser.
type socket struct {
	t      *testing.T
	conn   *websocket.Conn
	editor string
	id     int
}

func (p *process) connect() *socket {
	conn, _, err := new(websocket.Dialer).DialContext(p.t.Context(), "ws://"+p.url.Host+"/p2pnode/socket?"+p.url.RawQuery, nil)
	must.Succeed(p.t, err)
	p.t.Cleanup(func() { conn.Close() })
	return &socket{t: p.t, conn: conn, editor: rand.Text()}
}

// ask reads the first reply to a request into value.
func (s *socket) ask(op, name string, args object, value any) error {
	s.t.Helper()
	s.id++
	must.Succeed(s.t, s.conn.WriteJSON(object{"id": s.id, "op": op, "name": name, "editor": s.editor, "args": args}))
	for {
		var reply struct {
			ID    int
			Value json.RawMessage
			Error *struct{ Message string }
		}
		must.Succeed(s.t, s.conn.ReadJSON(&reply))
		if reply.ID == s.id && reply.Error != nil {
			return errors.New(reply.Error.Message)
		}
		if reply.ID == s.id {
			return json.Unmarshal(reply.Value, value)
		}
	}
}

// call returns a call's result if that is a string.
func (p *process) call(name, board, text string) (string, error) {
	var result any
	err := p.connect().ask("call", name, object{"board": board, "text": text}, &result)
	s, _ := result.(string)
	return s, err
}

type item struct {
	ID    string
	Value struct {
		Files []struct{ Value struct{ Attachment string } }
	}
}

// open opens a tab, and returns it with the board's ID and its items.
func (p *process) open(board string) (tab *socket, id string, items []item) {
	p.t.Helper()
	tab = p.connect()
	var opened struct{ ID string }
	must.Succeed(p.t, tab.ask("open", board, nil, &opened))
	var answer struct{ Value struct{ Items []item } }
	must.Succeed(p.t, tab.ask("exchange", "", object{"wantValue": true}, &answer))
	return tab, opened.ID, answer.Value.Items
}

func (s *socket) files() string { return "/p2pnode/files/" + s.editor }

func TestJoinByFlagAndReopen(t *testing.T) {
	ann := start(t, t.TempDir())
	_, id, _ := ann.open("")
	ticket := must.Get(ann.call("invite", id, ""))
	if addrs := must.Get(replica.ParseTicket(ticket)).Peer.Addrs; len(addrs) != 1 || !strings.HasPrefix(addrs[0].String(), "/ip4/127.0.0.1/tcp/") {
		t.Errorf("with -listen, the ticket has the addresses %v", addrs)
	}
	bob := start(t, t.TempDir(), "-join", ticket)
	if !strings.Contains(ann.printed, "recovery key") || bob.printed != "" || bob.url.Fragment != id {
		t.Errorf("the creator has printed %q, and the joiner %q and %s", ann.printed, bob.printed, bob.url)
	}
	bob.open("")
	if _, err := bob.call("invite", id, ""); err == nil || !strings.Contains(err.Error(), "creator") {
		t.Errorf("a guest invites: %v", err)
	}
	ann.kill()
	bob.kill()
	// The shell's history repeats a used ticket, and its issuer may be away.
	for _, p := range []*process{start(t, bob.dir, "-join", ticket), start(t, ann.dir)} {
		if _, got, items := p.open(""); got != id || len(items) != 3 || p.printed != "" {
			t.Errorf("a restart shows board %s with %d items, and prints %q", got, len(items), p.printed)
		}
	}
}

func TestDeleteRestoreAndLeave(t *testing.T) {
	call := func(p *process, board, action, text string) (answer string, ok bool) {
		answer, err := p.call(action, board, text)
		if err != nil {
			return err.Error(), false
		}
		return answer, true
	}
	ann := start(t, t.TempDir())
	_, first, _ := ann.open("")
	if answer, ok := call(ann, first, "delete-board", ""); ok {
		t.Errorf("the only board is deleted: %s", answer)
	}
	second, _ := call(ann, first, "board", "Second")
	if next, _ := call(ann, first, "delete-board", ""); next != second {
		t.Errorf("the deletion leads to %s, want %s", next, second)
	}
	if _, shown, _ := ann.open(first); shown != first {
		t.Errorf("the link of a deleted board opens %s", shown)
	}
	if _, shown, _ := ann.open("unknown"); shown != second {
		t.Errorf("the link of an unknown board opens %s", shown)
	}
	call(ann, second, "restore-board", first)
	if _, shown, items := ann.open(first); shown != first || len(items) != 3 {
		t.Errorf("the link of a restored board opens %s, with %d items", shown, len(items))
	}

	ticket, _ := call(ann, first, "invite", "")
	bob := start(t, t.TempDir(), "-join", ticket)
	if answer, ok := call(bob, first, "leave", ""); !ok {
		t.Fatalf("leave: %s", answer)
	}
	if _, shown, _ := bob.open(first); shown == "" || shown == first || shown == second {
		t.Errorf("after leaving, the page shows %q", shown)
	}
}

func TestSingleBoardIsCopiedIntoAWorkspace(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	a, err := app.Open(ctx, dir, app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	must.Succeed(t, err)
	doc, err := app.Create[Board](ctx, a, "")
	must.Succeed(t, err)
	var card Item
	blob, err := doc.Attach(ctx, strings.NewReader("content"), "file")
	must.Succeed(t, err)
	card.Files.Append(blob)
	_, err = doc.Update(ctx, func(b *Board) error { _, err := b.Items.Append(app.Root, card); return err })
	must.Succeed(t, err)
	must.Succeed(t, a.Close())

	p := start(t, dir)
	tab, _, items := p.open("")
	if len(items) != 1 {
		t.Fatalf("the copy has %d items", len(items))
	}
	if got, _ := io.ReadAll(p.request("GET", tab.files()+"/"+items[0].Value.Files[0].Value.Attachment, "").Body); string(got) != "content" {
		t.Errorf("its attachment is %q", got)
	}
}

func TestServerRefusals(t *testing.T) {
	p := start(t, t.TempDir())
	tab, _, items := p.open("")
	for _, c := range []struct {
		want               int
		method, path, body string
		headers            []string
	}{
		{200, "GET", "/", "", []string{"Host", "localhost:" + p.url.Port()}},
		{403, "GET", "/", "", []string{"Host", "board.example:" + p.url.Port()}},
		{403, "POST", tab.files(), "x", []string{"Origin", "http://board.example"}},
		{403, "GET", "/p2pnode/socket?" + p.url.RawQuery, "", []string{"Sec-Fetch-Site", "same-site"}},
		{401, "GET", "/p2pnode/socket", "", nil},
		{403, "POST", "/p2pnode/files/closed", "x", nil},
		{400, "GET", tab.files() + "/junk", "", nil},
		{400, "POST", tab.files() + "?args=junk", "x", nil},
		{200, "POST", tab.files() + "?name=x.html&args=" + url.QueryEscape(strconv.Quote(items[0].ID)), "<script>alert(1)</script>", nil},
	} {
		if got := p.request(c.method, c.path, c.body, c.headers...).StatusCode; got != c.want {
			t.Errorf("%s %s %s %v: status %d, want %d", c.method, c.path, c.body, c.headers, got, c.want)
		}
	}
	for i, exchange := range []object{
		{"action": "edit", "name": "apply", "args": object{"action": "title"}, "base": "junk"},
		{"action": "edit", "name": "apply", "args": "junk"},
		{"action": "edit", "name": "apply", "args": object{"action": "junk"}},
		{"texts": []object{{"path": []string{"title"}}}},
	} {
		exchange["seq"] = i + 1
		if tab.ask("exchange", "", exchange, new(any)) == nil {
			t.Errorf("%v is not refused", exchange)
		}
	}
	if _, err := p.call("join", "", "junk"); err == nil {
		t.Error("a malformed ticket is not refused")
	}

	_, _, items = p.open("")
	header := p.request("GET", tab.files()+"/"+items[0].Value.Files[0].Value.Attachment, "").Header
	for name, want := range map[string]string{
		"Content-Type": "application/octet-stream", "Content-Disposition": "attachment",
		"X-Content-Type-Options": "nosniff", "Content-Security-Policy": "sandbox; default-src 'none'",
	} {
		if got := header.Get(name); got != want {
			t.Errorf("an attachment has %s: %s", name, got)
		}
	}
}
