package env

import (
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
)

func TestHostIsNoDownloader(t *testing.T) {
	for _, host := range []bool{false, true} {
		var said strings.Builder
		w := newReceiverWatch(&Env{Stderr: &said}, false)
		for pieces := range 3 {
			r := control.Receiver{Peer: "peer", Pieces: 2, PiecesHere: pieces, WebHost: host, Written: pieces == 2}
			if err := w.tell(control.Share{Name: "film", Receivers: []control.Receiver{r}}, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Contains(said.String(), "has downloaded") == host || strings.Contains(said.String(), "stay online") != host {
			t.Errorf("host %t: %s", host, &said)
		}
	}
}

func TestVisitIsToldOnceAndEscaped(t *testing.T) {
	var said strings.Builder
	w := linkWatch{Env: &Env{Stderr: &said}}
	v := control.Visit{ID: "1", Visitor: "\x1b[2J", Name: "a\nb", State: control.VisitComplete}
	w.tell(control.Link{}, v, control.Visit{})
	w.tell(control.Link{}, v, v)
	if strings.Count(said.String(), "\n") != 1 || strings.Contains(said.String(), "\x1b") {
		t.Errorf("%q", &said)
	}
}
