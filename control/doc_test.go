package control_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// JSON spells < in six bytes, so this answer has 12 MiB.
func TestLongTextIsReadBack(t *testing.T) {
	testbed.SlowUnderRace(t)
	c, at, want := newClient(t), control.DocPath{Doc: "book", Path: "/text"}, strings.Repeat("<", 2<<20)
	if _, err := c.CreatePublicDoc(t.Context(), at.Doc); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutText(t.Context(), at, strings.NewReader(want)); err != nil {
		t.Fatal(err)
	}
	value, err := c.GetDoc(t.Context(), at)
	var got string
	if err != nil || json.Unmarshal(value, &got) != nil || got != want {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}
