package logs

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type lines chan string

func (l lines) Write(b []byte) (int, error) { l <- string(b); return len(b), nil }

func TestRepeatsAreSummedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(lines, 1000)
		log := slog.New(NewHandler(slog.NewTextHandler(out, nil)))
		for range 2 { // each window starts afresh
			began := time.Now()
			for i := range 500 {
				log.With("part", "store").Error("write", "batch", i)
			}
			first, summary := <-out, <-out
			if !strings.HasSuffix(first, "batch=0\n") || !strings.HasSuffix(summary, "part=store batch=499 repeats=499\n") || time.Since(began) != window {
				t.Fatalf("after %v:\n%s%s", time.Since(began), first, summary)
			}
		}
	})
}

func TestWhatIsHeldBack(t *testing.T) {
	for _, c := range []struct {
		level slog.Level
		key   string
		want  int // lines for 50 records, with the summary
	}{
		{slog.LevelInfo, "bytes", 2}, {slog.LevelInfo, "peer", subjectsMax + 1}, {slog.LevelInfo, "path", subjectsMax + 1},
		{slog.LevelInfo, EventKey, 50}, {slog.LevelDebug, "bytes", 50},
	} {
		out := make(lines, 100)
		h := NewHandler(slog.NewTextHandler(out, &slog.HandlerOptions{Level: c.level}))
		for i := range 50 {
			slog.New(h).Info("same", c.key, i)
		}
		if h.Flush(); len(out) != c.want {
			t.Errorf("%v, varying %s: %d lines, want %d", c.level, c.key, len(out), c.want)
		}
	}
}
