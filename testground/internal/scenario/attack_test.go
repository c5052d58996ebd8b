package scenario_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestHarmless: the goals of attacks are reached where nobody attacks.
func TestHarmless(t *testing.T) {
	testbed.Nightly(t)
	for name, values := range map[string]map[string]string{
		"censor":    {"attackers": "0"},
		"crowd-out": {"attackers": "0"},
		"mute-mesh": {"ratio": "0"},
	} {
		values["strict"] = "true"
		if _, err := play(t, name, 12, values); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestStrict: what a goal demands is demanded.
func TestStrict(t *testing.T) {
	testbed.Nightly(t)
	if _, err := play(t, "mute-mesh", 12, map[string]string{"ratio": "0", "uplink": "20kbit", "strict": "true"}); err == nil {
		t.Error("messages take seconds, and all is well")
	}
}

// TestGarbage: all kinds can be sent.
func TestGarbage(t *testing.T) {
	testbed.Nightly(t)
	for _, kind := range []string{"block", "bitswap", "swarm", "part", "slice", "pull", "gossip", "commit"} {
		r, err := play(t, "garbage", 4, map[string]string{"kind": kind, "minutes": "1"})
		if err != nil {
			t.Errorf("%s: %v", kind, err)
			continue
		}
		if n := r.Measure.Summarize("sent_until_gone").Max; n < 1 || n > 60 {
			t.Errorf("%s: %v pieces were sent", kind, n)
		}
	}
}
