package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

func TestTable(t *testing.T) {
	var v table
	v.add(score.Row{What: "get", Unit: "s", Ours: score.Sample{Values: []float64{2, 1, 3}}, Others: score.Samples{usualWay: {Values: []float64{240}, TimedOut: true}, bestWay: {Values: []float64{8}}}, Goal: score.AtMost(2.5), Baseline: 0.5})
	v.sends = []score.Row{{What: "send", Unit: "s", Ours: score.Sample{Values: []float64{9}}, Others: score.Samples{usualWay: {Values: []float64{10}}}, Goal: score.AtMost(0.8).Times()}}
	v.note("seen %d times", 3)
	got := v.markdown("# head\n")
	for _, want := range []string{"# head", "| get | s | 2.00 (1.00–3.00) | > 240 | 8.00 | 0.25× | ≤ 2.5 | 0.50 | pass |", "| send | s | 9.00 | 10.0 | 0.90× | ≤ 0.8× | **FAIL** |", "- seen 3 times"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestLoad(t *testing.T) {
	body := bytes.Repeat([]byte("x"), pageSize)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/page":
			http.ServeContent(w, r, "page", time.Time{}, bytes.NewReader(body))
		case "/stream":
			w.Write(body)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	repeat := func(r request) load {
		return load{addr: server.Listener.Addr().String(), conns: 2, request: func(int) request { return r }}
	}

	for _, good := range []request{{path: "/page", size: pageSize}, {path: "/page", size: 9, from: 5, ranged: true}, {path: "/stream", size: pageSize - 1}} {
		if rate, err := repeat(good).run(t.Context(), 5, time.Minute); err != nil || rate <= 0 {
			t.Errorf("%+v: %v requests/s, %v", good, rate, err)
		}
	}
	for _, bad := range []request{{path: "/other", size: pageSize}, {path: "/page", size: 1}, {path: "/stream", size: pageSize + 1}} {
		if _, err := repeat(bad).run(t.Context(), 5, time.Minute); err == nil {
			t.Errorf("%+v: no error for a wrong answer", bad)
		}
	}
}

func TestSameTree(t *testing.T) {
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	for _, dir := range []string{a, b} {
		if _, err := writeSmall(dir, 250); err != nil {
			t.Fatal(err)
		}
	}
	if err := sameTree(a, b); err != nil {
		t.Error(err)
	}
	if err := os.Rename(filepath.Join(b, "folder001", "file00150"), filepath.Join(b, "folder001", "other")); err != nil {
		t.Fatal(err)
	}
	if sameTree(a, b) == nil {
		t.Error("a tree with another name counts as the same")
	}
}

func TestChoose(t *testing.T) {
	if all, err := choose(""); err != nil || len(all) != len(scenarios) {
		t.Errorf("%d scenarios, %v; want all", len(all), err)
	}
	if some, err := choose("wan,add"); err != nil || len(some) != 2 || some[0].name != "wan" {
		t.Errorf("%v, %v", some, err)
	}
	if _, err := choose("add,nothing"); err == nil {
		t.Error("an unknown scenario is no error")
	}
}
