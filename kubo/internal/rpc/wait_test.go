package rpc

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// patience is longer than a search of a node without peers.
const patience = 4 * time.Second

func TestPinsWaitForContent(t *testing.T) {
	t.Parallel()
	f, late := serve(t, openOnline(t), Options{}), serve(t, openOnline(t), Options{})
	folder := func(data string) string { return late.added("w", sent{name: "a", data: data}) }
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, call := range []string{"pin/add?progress&arg=" + folder("1"), "pin/add?r=false&arg=" + folder("2"), "pin/add?arg=" + folder("3") + "/a",
		"pin/update?arg=" + f.added("", sent{data: "old"}) + "&arg=" + folder("4")} {
		calls.Go(func() {
			if body, err := f.try(call + "&timeout=1m"); err != nil || !strings.Contains(body, "Pins") {
				t.Errorf("%s: %s, %v", call, body, err)
			}
		})
	}
	began := time.Now()
	f.fails("status 500", "pin/add?timeout="+patience.String()+"&arg="+helloCid)
	if took := time.Since(began); took < patience {
		t.Errorf("gave up after %s", took)
	}
	late.must("swarm/connect?arg=" + f.node.Addrs()[0])
}

func TestAWaitingPinEndsWithItsClient(t *testing.T) {
	t.Parallel()
	n, ended := openOnline(t), make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(ended)
		NewServer(n, nil, Options{}).Handler.ServeHTTP(w, r)
	}))
	defer s.Close()
	defer n.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r := (&fixture{t, n, s.URL}).request("pin/add?arg=" + helloCid).WithContext(ctx)
	r.Body = io.NopCloser(strings.NewReader("a body that the call ignores"))
	if _, err := http.DefaultClient.Do(r); err == nil {
		t.Fatal("the pin did not wait")
	}
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Error("the pin outlives its client")
	}
}
