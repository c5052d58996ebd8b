//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/sockfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// An api calls a daemon. It does without package control, whose start would cost each trial as much as a command, since
// this program runs again to install the filter. After the first error, calls do nothing.
type api struct {
	socket, web *http.Client
	err         error
}

// An event has the fields that the sweep reads, of all routes.
type event struct {
	Type, Message, ID, CID, Name, Gateway, Repo string
	Value                                       json.RawMessage
	Tickets                                     []struct{}
	Removed, Corrupt, Missing, Repaired         int
}

// connect waits until the daemon of a repo is ready.
func (m machine) connect(daemon *process.Process, repo string) *api {
	ctx, cancel := limited(m.T)
	defer cancel()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		path, _ := sockfile.Path(m.Path(repo)) // after a fault, the socket may lie outside the repo
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	a := &api{
		socket: &http.Client{Timeout: *timeoutFlag, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}},
		web:    &http.Client{Timeout: *timeoutFlag, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	_, a.err = daemon.Await(ctx, func(line string) bool { return line == "ready" })
	return a
}

// startDaemon returns a daemon that the caller must stop.
func (m machine) startDaemon(repo string) (*process.Process, *api) {
	daemon, err := process.Start(m.Context(), m.Command("--repo", m.Path(repo), "daemon"))
	must.Succeed(m.T, err)
	return daemon, m.connect(daemon, repo)
}

// takeError returns the first error, and allows calls again.
func (a *api) takeError() error {
	err := a.err
	a.err = nil
	return err
}

// raw returns the answer to a request such as "GET id".
func (a *api) raw(request, body string) []byte {
	if a.err != nil {
		return nil
	}
	method, route, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, "http://localhost/api/v1/"+route, strings.NewReader(body))
	if err != nil {
		a.err = err
		return nil
	}
	response, err := a.socket.Do(r)
	if err != nil {
		a.err = err
		return nil
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	trailer := response.Trailer.Get("P2pnode-Result")
	if err != nil {
		a.err = fmt.Errorf("%s: %w", request, err)
	} else if response.StatusCode != http.StatusOK || strings.Contains(trailer, `"type":"error"`) {
		a.err = fmt.Errorf("%s: %s %s %.500q", request, response.Status, trailer, data)
	}
	return data
}

// call returns the items and the result of a route that answers with events.
func (a *api) call(request, body string) (items []event, result event) {
	for line := range bytes.Lines(a.raw(request, body)) {
		result = event{}
		if err := json.Unmarshal(line, &result); err != nil && a.err == nil {
			a.err = fmt.Errorf("%s: %w", request, err)
		}
		if result.Type == "item" {
			items = append(items, result)
		}
	}
	if a.err == nil && result.Type != "result" {
		a.err = fmt.Errorf("%s: no result: %s", request, result.Message)
	}
	return items, result
}

func (a *api) items(request string) []event {
	items, _ := a.call(request, "")
	return items
}

func (a *api) result(request string) event {
	_, result := a.call(request, "")
	return result
}

// isPublic reports whether the gateway, which serves only public roots, serves a block.
func (a *api) isPublic(gateway, cid string) bool {
	if a.err != nil {
		return false
	}
	response, err := a.web.Get("http://" + strings.TrimPrefix(gateway, "http://") + "/ipfs/" + cid + "?format=raw")
	if err != nil {
		a.err = err
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
