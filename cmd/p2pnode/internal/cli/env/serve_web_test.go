package env

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
)

func TestHostIsNoDownloader(t *testing.T) {
	for _, host := range []bool{false, true} {
		var said strings.Builder
		a, before := &Env{Stderr: &said}, control.Receiver{}
		for pieces := range 3 {
			r := control.Receiver{Peer: "peer", Pieces: 2, PiecesHere: pieces, WebHost: host}
			if err := a.tellReceiver(control.Share{Name: "film"}, r, before, false); err != nil {
				t.Fatal(err)
			}
			before = r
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
