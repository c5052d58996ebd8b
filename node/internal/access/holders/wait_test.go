package holders

import (
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

func TestProviderBehindARelayGetsAThirdSeriesOfPunches(t *testing.T) {
	const seriesTime = 22 * time.Second // with the search and the dial
	for cause, want := range map[error]int{dialerr.ErrNoHole: 3, errors.New("no answer"): 2} {
		w := new(Holders).newWait(new(session), redial.Patience{Limit: time.Hour}, nil)
		missing := new(exchange.NotFoundError)
		missing.Reason.Phase, missing.Reason.Undialable, missing.Reason.DialErr = exchange.PhaseUndialable, 60, cause

		attempts := 0
		for goesOn := true; goesOn; goesOn = w.seeksFirstContact(missing) {
			if attempts > 0 {
				missing.Reason.DialErr = nil // a later attempt may report another provider
			}
			attempts++
			w.created = w.created.Add(-seriesTime)
		}
		if attempts != want {
			t.Errorf("%v: got %d attempts, want %d", cause, attempts, want)
		}
	}
}
