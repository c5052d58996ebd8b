package silence

import (
	"strings"
	"testing"
)

func TestAsk(t *testing.T) {
	ask := func(s *script) { s.until(10).tell(Ask, "") }
	for _, c := range []struct {
		name     string
		pathDown bool
		play     func(*script)
		want     string
	}{
		{"a moving peer", false, func(s *script) { s.until(1).tell(Ask, "") }, ""},
		{"an answer", false, func(s *script) { ask(s); s.tell(Answered, "a") }, "10s probe a"},
		{"a dead connection on a working path", false, ask, "10s probe a, 22s dead a"},
		{"a second question", false, func(s *script) { ask(s); s.until(15).tell(Ask, "") }, "10s probe a, 22s dead a"},
		{"an outage", true, ask, "10s probe a"},
		{"the end of an outage", true, func(s *script) { ask(s); s.until(50).tell(Confirmed, "a"); s.until(51).tell(Answered, "a") }, "10s probe a"},
		{"a connection that it has killed", true, func(s *script) { ask(s); s.until(50).tell(Confirmed, "a") }, "10s probe a, 52s dead a"},
		{"a wait after the question", true, func(s *script) { ask(s); s.until(15).tell(Expect, "") }, "10s probe a, 15s probe a, 19s dead a"},
		{"a question after a wait", true, func(s *script) { s.until(10).tell(Expect, ""); s.tell(Ask, "") }, "10s probe a, 14s dead a"},
	} {
		s := newScript(Conn{ID: "a"})
		s.pathDown = c.pathDown
		c.play(s)
		if got := strings.Join(s.until(100).log, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
