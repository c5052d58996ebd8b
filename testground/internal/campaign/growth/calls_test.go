//go:build campaign

package growth

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// call runs a row.
func (w *world) call(r row) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	if r.verb == "GO" {
		return map[string]func(context.Context) error{
			"loan": w.addInPlace, "assemble,assemble/{step}": w.getInPlace, "device/join": w.joinGuest,
		}[r.target](ctx)
	}
	answer, err := w.send(ctx, r)
	switch {
	case r.fails && err == nil:
		return fmt.Errorf("got %.300q, want an error", answer)
	case r.fails:
		return nil
	case err != nil:
		return err
	}
	for _, save := range r.saves {
		name, key, _ := strings.Cut(save, "=")
		if w.vars[name], err = field(answer, key); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) expand(text string, escape func(string) string) string {
	return os.Expand(text, func(name string) string {
		if name == "new" {
			return rand.Text()
		}
		return escape(w.vars[name])
	})
}

func (w *world) send(ctx context.Context, r row) (answer []byte, _ error) {
	method, prefix := r.verb, "/api/v1/"
	switch r.verb {
	case "RPC":
		method, prefix = "POST", "/api/v0/"
	case "WEB":
		method, prefix = "GET", "/"
	}
	body, header := w.expand(r.body, strings.Clone), http.Header{}
	if body != "" && (r.verb == "RPC" || r.route() == "car/import-parts") {
		header.Set("Content-Type", "multipart/form-data; boundary=boundary")
		body = "--boundary\r\nContent-Disposition: form-data; name=file; filename=file\r\n\r\n" + body + "\r\n--boundary--\r\n"
	}
	server := w.peers[r.peer].server
	req, err := http.NewRequestWithContext(ctx, method, server.URL+prefix+w.expand(r.target, url.QueryEscape), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := server.Client().Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if r.first {
		answer, err = bufio.NewReader(resp.Body).ReadBytes('\n')
	} else {
		answer, err = io.ReadAll(resp.Body)
	}
	end := string(answer[max(0, len(answer)-1000):]) + resp.Trailer.Get("P2pnode-Result")
	if resp.StatusCode != http.StatusOK || strings.Contains(end, `"type":"error"`) || resp.Trailer.Get("X-Stream-Error") != "" {
		return nil, fmt.Errorf("%s: %s %v", resp.Status, end, resp.Trailer)
	}
	return answer, err
}

// field returns the last JSON value with this key, or for "" the whole answer.
func field(answer []byte, key string) (string, error) {
	if key == "" {
		return string(answer), nil
	}
	label := `"` + key + `":`
	at := bytes.LastIndex(answer, []byte(label))
	var raw json.RawMessage
	if at < 0 || json.NewDecoder(bytes.NewReader(answer[at+len(label):])).Decode(&raw) != nil {
		return "", fmt.Errorf("no %s in %.300s", label, answer)
	}
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return string(raw), nil
	}
	if key == "private_key" {
		pem, err := base64.StdEncoding.DecodeString(text)
		return string(pem), err
	}
	return text, nil
}

// addInPlace adds a file, and sets $lent.
func (w *world) addInPlace(ctx context.Context) error {
	path := filepath.Join(w.dir, rand.Text())
	must.Succeed(w.t, os.WriteFile(path, []byte(path), 0o666))
	file, err := os.Open(path)
	must.Succeed(w.t, err)
	pack := func(_ *tar.Writer, lend control.Lend) error {
		return lend(&tar.Header{Name: ".", Typeflag: tar.TypeReg}, file)
	}
	item, err := w.peers["self"].client.AddFiles(ctx, pack, control.AddOptions{InPlace: true}, func(control.Item) {}, nil)
	w.vars["lent"] = fmt.Sprint(item.Cid)
	return err
}

// getInPlace downloads $remote.
func (w *world) getInPlace(ctx context.Context) error {
	ref := w.vars["remote"]
	return assemble.Of(w.peers["self"].client)(ctx, control.Ref{Ref: ref}, "", assemble.Options{}, func(_, _ int64) {}, func(n assemble.Node) error {
		round, err := n.Plan(ctx)
		if err == nil {
			_, err = extract.Assemble(ctx, filepath.Join(w.dir, ref), n, round, extract.Options{Record: extract.Record{Ref: ref, InPlace: true}})
		}
		return err
	})
}

// joinGuest links the node by $ticket, and waits until the guest has its documents.
func (w *world) joinGuest(ctx context.Context) error {
	_, err := w.peers["self"].client.JoinLink(ctx, w.vars["ticket"], "self")
	if err != nil {
		return err
	}
	own, _ := w.peers["self"].Docs() // both are open
	guests, _ := w.peers["guest"].Docs()
	testbed.Poll(ctx, func() bool { return len(guests.Docs()) >= len(own.Docs()) })
	return ctx.Err()
}
