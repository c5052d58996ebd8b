package webupload

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

func TestCancelledTextReturnsToItsBox(t *testing.T) {
	testbed.Long(t)
	receiver := newWorld(t, nil).receiver
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			panic(http.ErrAbortHandler) // the phone has gone offline
		}
		receiver.Handler.ServeHTTP(w, r)
	}))
	defer server.Close()
	page := chromium.Start(t).NewWindow()
	page.Load("Page.navigate", map[string]any{"url": server.URL + "/r/key/"})

	// The last text that is sent still waits for a worker, and another one is being written.
	for _, text := range []string{"one", "two", "three", "four"} {
		page.Eval(`document.querySelector("#text").value = $1; document.querySelector("#send").click()`, text)
	}
	page.See(`document.querySelector("#state").textContent`, "0 of 4 sent. Waiting for the receiver…")
	page.Eval(`document.querySelector("#text").value = "five"; document.querySelector("#cancel").click()`)
	page.See(`document.querySelector("#text").value.split("\n").sort()`, []string{"five", "four", "one", "three", "two"})
}
