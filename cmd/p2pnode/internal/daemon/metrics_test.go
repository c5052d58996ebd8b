package daemon_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/doctable"
	"github.com/p2pnode/p2pnode/node"
)

// serveMetrics returns a server of the metrics of a node that has one file, a live share that it also pins, and no peers.
func serveMetrics(t *testing.T) *httptest.Server {
	t.Helper()
	m := metrics.New("v1")
	m.Folders(func(context.Context) ([]folders.Report, error) {
		return []folders.Report{
			{Path: "/a", Role: folders.RoleFollow, Status: live.Status{State: live.Unknown, Contact: time.Unix(7, 0)}},
			{Path: "/a", Role: folders.RolePublish, Followers: []control.Follower{{Current: true, Connected: true}, {Connected: true}, {Connected: true}, {}}},
		}, nil
	})
	n, err := node.Open(t.Context(), node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "metrics", Libp2p: []libp2p.Option{m.Host}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	if _, err := n.Add(t.Context(), strings.NewReader("hello"), node.AddOptions{}); err != nil {
		t.Fatal(err)
	}
	follow := func(ticket string) {
		if _, err := n.PinNewest(t.Context(), ticket, "maps", nil); err != nil {
			t.Error(err)
		}
	}
	if _, err := n.Add(t.Context(), strings.NewReader("maps"), node.AddOptions{Share: &node.ShareOptions{Live: "/maps"}, Ticket: follow}); err != nil {
		t.Fatal(err)
	}
	gateway := m.Gateway(http.NotFoundHandler())
	gateway.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	broken := httptest.NewServer(m.Gateway(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })))
	defer broken.Close()
	if _, err := http.Get(broken.URL); err == nil {
		t.Fatal("an aborted response arrived")
	}
	s := httptest.NewServer(m.Server(n).Handler)
	t.Cleanup(s.Close)
	return s
}

func get(t *testing.T, url string) (status int, body []byte) {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if body, err = io.ReadAll(r.Body); err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, body
}

// TestMetrics: what is served is as Prometheus wants it, and has the counters of the node, of libp2p, Go and
// the process.
func TestMetrics(t *testing.T) {
	s := serveMetrics(t)
	_, text := get(t, s.URL+"/metrics")
	problems, err := promlint.New(bytes.NewReader(text)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		// libp2p's own dashboards rely on its names, a few of which have an unconventional suffix.
		if !strings.HasPrefix(p.Metric, "libp2p_") || !strings.HasSuffix(p.Text, "suffix") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
	for _, line := range []string{
		"p2pnode_ready 0\n", "p2pnode_store_writable 1\n", "p2pnode_gateway_aborted_total 1\n",
		`p2pnode_folder_contact_timestamp_seconds{folder="/a",role="follow"} 7`, `p2pnode_folder_followers_behind{folder="/a",role="publish"} 2`,
		"p2pnode_pins 2\n", "p2pnode_following_pins 1\n", `name="maps"} 0`, `p2pnode_build_info{version="v1"} 1`, `p2pnode_gateway_request_seconds_count{code="404",method="get"} 1`,
		`p2pnode_exchange_sent_bytes_total{protocol="swarm"} 0`, "\nlibp2p_", "\ngo_goroutines ", "\nprocess_open_fds ",
	} {
		if !bytes.Contains(text, []byte(line)) {
			t.Errorf("missing: %q", line)
		}
	}
}

func TestManualTable(t *testing.T) {
	_, text := get(t, serveMetrics(t).URL+"/metrics")
	rows := [][]string{{"name and labels", "type", "meaning"}}
	family := regexp.MustCompile(`# HELP (p2pnode_\w+) (.*)\n# TYPE \w+ (\w+)\n\w+(\{.*\})?`)
	values := regexp.MustCompile(`(,le)?=".*?"`) // and a histogram's bucket
	for _, m := range family.FindAllStringSubmatch(string(text), -1) {
		rows = append(rows, []string{doctable.Code(m[1] + values.ReplaceAllString(m[4], "")), m[3], m[2]})
	}
	doctable.Check(t, "../../../../docs/reference/counters.md", "metrics", rows)
}

// TestHealth: a node that knows nobody is alive, and not ready.
func TestHealth(t *testing.T) {
	s := serveMetrics(t)
	if status, body := get(t, s.URL+"/healthz"); status != http.StatusOK {
		t.Errorf("healthz: %d %s", status, body)
	}
	if status, body := get(t, s.URL+"/readyz"); status != http.StatusServiceUnavailable || !bytes.Contains(body, []byte("no peer")) {
		t.Errorf("readyz: %d %s", status, body)
	}
}

// The dashboard and the alerts select series, and labels, that a node really serves.
func TestQueriedSeriesExist(t *testing.T) {
	_, served := get(t, serveMetrics(t).URL+"/metrics")
	selector := regexp.MustCompile(`\b((?:p2pnode|process|go|libp2p)_\w+)(\{.*?\})?`)
	label := regexp.MustCompile(`(\w+)(?:="\w+"|=)`) // with its value, if the match is exact
	for _, name := range []string{"grafana.json", "alerts.yaml"} {
		text, err := os.ReadFile("../../../../deploy/" + name)
		if err != nil {
			t.Fatal(err)
		}
		selectors := selector.FindAllStringSubmatch(strings.ReplaceAll(string(text), `\"`, `"`), -1)
		if len(selectors) == 0 {
			t.Errorf("%s selects nothing", name)
		}
		for _, s := range selectors {
			series := bytes.Join(regexp.MustCompile(`(?m)^`+s[1]+`[ {].*`).FindAll(served, -1), nil)
			if len(series) == 0 {
				t.Errorf("%s: %s is not served", name, s[1])
			}
			for _, l := range label.FindAllStringSubmatch(s[2], -1) {
				if l[1] != "instance" && !bytes.Contains(series, []byte(l[0])) { // Prometheus adds that one
					t.Errorf("%s: %s has no series with %s", name, s[1], l[0])
				}
			}
		}
	}
}
