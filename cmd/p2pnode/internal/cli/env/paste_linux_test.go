package env

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func TestPasteEndsAtEnter(t *testing.T) {
	root := cid.MustParse("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
	named := func(name string) string {
		return ticket.Ticket{Root: root, Name: name, Peer: peer.AddrInfo{ID: peer.ID(root.Hash())}}.String()
	}
	one, two := named("one"), named("two")
	for name, parts := range map[string][]string{
		"one":                {one + "/a b\n"},
		"wrapped":            {one[:50] + "\n", one[50:] + "\n"},
		"several":            {one + "\n" + two + "\n"},
		"several, and Enter": {one + "\n" + two, "\n"},
		"damaged":            {one[:50] + "\n\n"},
		"Ctrl-D":             {one + "\n\x04"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master, tty := testbed.OpenTerminal(t)
			for i, part := range parts {
				time.AfterFunc(time.Duration(i)*2*pastePause, func() { master.WriteString(part) })
			}
			hangUp := time.AfterFunc(time.Minute, func() { master.Close() })
			got, err := (&Env{Stdin: tty, Stderr: io.Discard}).readPasted()
			if want := strings.TrimSuffix(strings.Join(parts, ""), "\x04"); !hangUp.Stop() || err != nil || got != want {
				t.Errorf("got %q, %v; want %q before the terminal closes", got, err, want)
			}
		})
	}
}
