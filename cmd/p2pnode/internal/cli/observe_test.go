package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// A logLine is what the tests read of a JSON log.
type logLine struct {
	Msg, Event, Peer, Gateway string
	Addrs                     []string
	Repeats                   int
}

// An observed daemon is a process whose JSON log the test reads.
type observed struct {
	t     *testing.T
	repo  string
	ready logLine
	log   *bufio.Scanner
	seen  []logLine
}

func startObserved(t *testing.T, args ...string) *observed {
	t.Helper()
	d := &observed{t: t, repo: t.TempDir()}
	ctx, cancel := context.WithTimeout(t.Context(), 2*daemonMax)
	cmd := exec.CommandContext(ctx, "p2pnode", append([]string{"--repo", d.repo, "daemon", "--no-mdns", "--network", "observed",
		"--listen", "/ip4/127.0.0.1/tcp/0", "--gateway", "127.0.0.1:0", "--log-format", "json", "--log-level", "info"}, args...)...)
	cmd.Env = append(os.Environ(), "OTEL_BSP_SCHEDULE_DELAY=20")
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	d.log = bufio.NewScanner(stderr)
	d.ready = d.await("ready")
	return d
}

func (d *observed) readLine() bool {
	if !d.log.Scan() {
		return false
	}
	var l logLine
	if err := json.Unmarshal(d.log.Bytes(), &l); err != nil {
		d.t.Fatalf("%v: %s", err, d.log.Text())
	}
	d.seen = append(d.seen, l)
	return true
}

func (d *observed) await(event string) logLine {
	d.t.Helper()
	for i := 0; i < len(d.seen) || d.readLine(); i++ {
		if d.seen[i].Event == event {
			return d.seen[i]
		}
	}
	d.t.Fatalf("no event %s in %v", event, d.seen)
	return logLine{}
}

// do runs a command against the daemon and returns its output.
func (d *observed) do(stdin string, args ...string) string {
	d.t.Helper()
	var out, errs bytes.Buffer
	if code := run(append([]string{"--repo", d.repo, "-q"}, args...), strings.NewReader(stdin), &out, &errs); code != 0 {
		d.t.Fatalf("%v: exit code %d: %s", args, code, &errs)
	}
	return strings.TrimSpace(out.String())
}

func (d *observed) browse(host, path string, want int) {
	d.t.Helper()
	req, _ := http.NewRequest("GET", d.ready.Gateway+path, nil)
	req.Host = host
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != want {
		d.t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
}

func TestLogSaysEachThingOnce(t *testing.T) {
	testbed.Long(t)
	first := startObserved(t)
	d := startObserved(t, "--bootstrap", first.ready.Addrs[0], "--announce", "/ip4/127.0.0.1/tcp/0")
	d.await("joined")
	d.await("reachable")
	d.do("garbage", "add", "--no-pin", "-")
	d.do("", "gc")
	for range 20 {
		d.browse("unknown.test", "/", http.StatusForbidden)
	}
	d.do("", "stop")
	for d.readLine() {
	}
	for text, want := range map[string]int{"joined": 1, "reachable": 1, "collected": 1, "gateway refused": 20} {
		lines, repeats := 0, 0
		for _, l := range d.seen {
			if strings.HasPrefix(l.Msg, text) {
				if repeats += l.Repeats; l.Repeats == 0 {
					lines++
				}
			}
		}
		if lines != 1 || repeats != want-1 {
			t.Errorf("%q: %d lines and %d repeats in %v", text, lines, repeats, d.seen)
		}
	}
}

type span struct {
	*tracepb.Span
	node string
}

func attr(list []*commonpb.KeyValue, key string) *commonpb.AnyValue {
	for _, a := range list {
		if a.Key == key {
			return a.Value
		}
	}
	return nil
}

// A collector receives OTLP.
type collector struct {
	t        *testing.T
	url      string
	arriving chan span
	seen     []span
}

func startCollector(t *testing.T) *collector {
	c := &collector{t: t, arriving: make(chan span, 1000)}
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the daemon was killed at the end of the test
		}
		var data tracepb.TracesData
		if err := proto.Unmarshal(body, &data); err != nil {
			t.Error(err)
		}
		for _, r := range data.ResourceSpans {
			for _, s := range r.ScopeSpans[0].Spans {
				c.arriving <- span{s, attr(r.Resource.Attributes, "service.instance.id").GetStringValue()}
			}
		}
	}))
	t.Cleanup(s.Close)
	c.url = s.URL
	return c
}

// await returns the first span of that name which d has recorded below parent. The zero span is the parent of roots.
func (c *collector) await(parent span, d *observed, name string) span {
	c.t.Helper()
	for i := 0; ; i++ {
		if i == len(c.seen) {
			select {
			case s := <-c.arriving:
				c.seen = append(c.seen, s)
			case <-time.After(daemonMax / 2):
				c.t.Fatalf("no span %q below %q in %v", name, parent.GetName(), c.seen)
			}
		}
		s := c.seen[i]
		if s.Name == name && s.node == d.ready.Peer && bytes.Equal(s.ParentSpanId, parent.GetSpanId()) &&
			(parent.Span == nil || bytes.Equal(s.TraceId, parent.TraceId)) {
			return s
		}
	}
}

func TestTracesSpanPeers(t *testing.T) {
	testbed.Long(t)
	c := startCollector(t)
	server := startObserved(t, "--traces", c.url, "--trace-peers", "*")
	client := startObserved(t, "--traces", c.url, "--trace-peers", server.ready.Peer, "--bootstrap", server.ready.Addrs[0])
	client.await("joined")
	for name, fetch := range map[string]func(root string){
		"get":     func(root string) { client.do("", "get", root, "-o", filepath.Join(t.TempDir(), "f")) },
		"gateway": func(root string) { client.browse("", "/ipfs/"+root, http.StatusOK) },
	} {
		content := strings.Repeat(name, 400_000) // several blocks
		root := server.do(content, "add", "-")
		fetch(root)
		request := c.await(span{}, client, name)
		fetched := c.await(request, client, "fetch")
		c.await(fetched, client, "receive")
		served := c.await(fetched, server, "serve")
		if attr(request.Attributes, "p2pnode.cid").GetStringValue() != root ||
			attr(served.Attributes, "p2pnode.bytes").GetIntValue() < int64(len(content)) ||
			served.StartTimeUnixNano < request.StartTimeUnixNano {
			t.Errorf("%s of %s, %d bytes:\n%v\n%v", name, root, len(content), request, served)
		}
	}
	for _, step := range []string{"store", "pin", "provide"} {
		c.await(c.await(span{}, server, "add"), server, step)
	}

	// Nobody has this block.
	run([]string{"--repo", client.repo, "cat", client.do("lost", "add", "--only-hash", "-")}, nil, io.Discard, io.Discard)
	failed := c.await(span{}, client, "cat")
	c.await(c.await(failed, client, "fetch"), client, "find providers")
	if failed.Status.Code != tracepb.Status_STATUS_CODE_ERROR {
		t.Errorf("a failed cat is recorded as %v", failed)
	}
}

func TestTracesKeepSharesSecret(t *testing.T) {
	c := startCollector(t)
	server := startObserved(t, "--traces", c.url, "--trace-peers", "*")
	client := startObserved(t, "--traces", c.url, "--trace-peers", "*")
	file := filepath.Join(t.TempDir(), "diary")
	if err := os.WriteFile(file, []byte("dear diary"), 0o600); err != nil {
		t.Fatal(err)
	}
	client.do("", "get", server.do("", "share", "--web", file), "-o", file+".copy")
	c.await(span{}, server, "add")
	c.await(c.await(c.await(span{}, client, "get"), client, "fetch"), server, "serve")
	for _, s := range c.seen {
		if attr(s.Attributes, "p2pnode.cid") != nil || strings.Contains(s.String(), "diary") || strings.Contains(s.String(), "/s/") {
			t.Errorf("recorded %v", s)
		}
	}
}
