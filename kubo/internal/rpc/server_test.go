package rpc

import "testing"

func TestCallsAreFoundOrRefusedByName(t *testing.T) {
	f := newFixture(t)
	if got := objects[struct{ ID string }](f, "id?no-such-option=1")[0].ID; got != f.node.ID().String() {
		t.Errorf("id is %s, want %s", got, f.node.ID())
	}
	f.fails("status 404", "no/such")
	f.fails("does not support the call pin/remote/ls", "pin/remote/ls")
	f.fails("does not support the call config/replace", "config/replace")
	f.fails("status 400", "version?timeout=soon")
	f.fails("status 400", "version?offline=perhaps")
	f.fails("only json", "version?enc=xml")
}
