package node

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A state is logged once, flapping is not, and the last line ends up true.
func TestWatchLogsChanges(t *testing.T) {
	var out strings.Builder
	log, now := slog.New(slog.NewTextHandler(&out, nil)), time.Now()
	var w watch
	for _, step := range []struct {
		after time.Duration
		state string
	}{
		{0, ""}, {time.Second, "joined"}, {time.Hour, "joined"}, {time.Second, "alone"},
		{time.Second, "joined"}, {time.Second, "alone"}, {time.Second, "joined"}, {eventPause, "joined"},
	} {
		now = now.Add(step.after)
		w.state = func() condition { return condition{name: step.state} }
		w.check(t.Context(), log, now)
	}
	if got := strings.Join(regexp.MustCompile(`event=\S*`).FindAllString(out.String(), -1), " "); got != "event=joined event=alone event=joined" {
		t.Errorf("logged %s", got)
	}
}
