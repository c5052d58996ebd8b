package doctor

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
)

func TestLossFinding(t *testing.T) {
	for _, c := range []struct {
		loss multipath.Loss
		want Finding // with a part of the text
	}{
		{multipath.Loss{Share: 0.01, BBR: true}, ok("with BBR")},
		{multipath.Loss{Share: 0.1, BBR: true}, warning("loses 10 %", "")},
		{multipath.Loss{Share: 0.01, Conns: 6}, warning("6 connections", "")},
		{multipath.Loss{Share: 0.01, Verdict: multipath.NoFaster}, ok("no faster")},
		{multipath.Loss{Share: 0.1, Verdict: multipath.NoFaster}, warning("policer", "")},
		{multipath.Loss{Share: 0.01, Verdict: multipath.Policed}, warning("policer", "")},
	} {
		got := lossFinding(c.loss, true)
		if got.State != c.want.State || !strings.Contains(got.Found, c.want.Found) {
			t.Errorf("%+v: got %+v, want %+v", c.loss, got, c.want)
		}
	}
}
