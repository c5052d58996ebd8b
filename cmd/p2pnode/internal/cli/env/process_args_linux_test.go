package env

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestTicketsLeaveTheProcessList(t *testing.T) {
	const childVar = "TEST_TAKES_ARGS"
	text := ticket.Ticket{Root: cid.MustParse("bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am"), Proof: true, Secret: ticket.Secret{1},
		Peer: peer.AddrInfo{ID: must.Get(peer.Decode("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"))}}.String()
	args := []string{"-test.run", t.Name(), "follow", text, "p2p-copy", text[:40], text[40:], "--flag=" + text + "/path", "last"}
	if os.Getenv(childVar) == "" {
		child := exec.Command(os.Args[0], args...)
		child.Env = append(os.Environ(), childVar+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}

	if got := TakeArgs(); !slices.Equal(got, args) {
		t.Errorf("the command gets %q", got)
	}
	listed := strings.Split(string(must.Get(os.ReadFile("/proc/self/cmdline"))), "\x00")
	listed = slices.DeleteFunc(listed[3:], func(arg string) bool { return strings.Trim(arg, "x") == "" })
	if !slices.Equal(listed, []string{"follow", "p2p-copy", "last"}) {
		t.Errorf("ps shows %q", listed)
	}
}
