package p2phost

import (
	"log/slog"
	"testing"

	"github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

func TestOnlyLeftoversAreExcusedAfterARestart(t *testing.T) {
	state := datastore.NewMapDatastore()
	for _, restarted := range []bool{false, true} {
		book := must.Get(peerscore.Open(t.Context(), datastore.NewMapDatastore()))
		judge := must.Get(OpenExchangeJudge(t.Context(), book, state, slog.New(slog.DiscardHandler)))

		judge.Report("junk", fault.ExchangeJunk)
		judge.Report("malformed", fault.ExchangeMalformed)
		judge.Corrupt("corrupt")

		if excused := judge.Score("junk") == 0; excused != restarted {
			t.Errorf("restarted: %v; junk is excused: %v", restarted, excused)
		}
		if banned := book.Banned("corrupt"); banned == restarted {
			t.Errorf("restarted: %v; corrupt blocks ban: %v", restarted, banned)
		}
		if judge.Score("malformed") >= 0 {
			t.Errorf("restarted: %v; a malformed message is free", restarted)
		}
	}
}
