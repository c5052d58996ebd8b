package machine_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

func TestOutbox(t *testing.T) {
	var all machine.Outboxes
	calls, due := 0, false
	o := &machine.Outbox{Send: func() bool { calls++; return due }}
	for _, step := range []struct {
		name string
		do   func()
		want int
	}{
		{"touched twice, nothing due", func() { all.Touch(o); all.Touch(o) }, 1},
		{"untouched", func() { due = true }, 0},
		{"touched", func() { all.Touch(o) }, 1},
		{"during a Send", func() { all.Touch(o) }, 0},
		{"after it", func() { all.Sent(o) }, 1},
		{"closed", func() { all.Sent(o); o.Close() }, 0},
	} {
		calls = 0
		step.do()
		if all.Flush(); calls != step.want {
			t.Errorf("%s: %d calls of Send, want %d", step.name, calls, step.want)
		}
	}
}
