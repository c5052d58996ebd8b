package stall_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/stall"
)

func TestOnlyALongWriteIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		w := stall.New(slog.New(slog.NewTextHandler(&log, nil)))
		endLong := w.Begin("long")
		endShort := w.Begin("short")

		time.Sleep(stall.Limit - time.Second)
		endShort()
		if err := w.Err(); err != nil {
			t.Errorf("before the limit: got %v, want nil", err)
		}

		time.Sleep(6 * time.Second)
		if err := w.Err(); !errors.Is(err, stall.ErrStalled) || !strings.Contains(err.Error(), "long has lasted 35s") {
			t.Errorf("after the limit: got %v, want ErrStalled with the path and the time", err)
		}

		endLong()
		if err := w.Err(); err != nil {
			t.Errorf("after the write: got %v, want nil", err)
		}
		if got := log.String(); strings.Count(got, "path=long") != 2 || strings.Contains(got, "short") {
			t.Errorf("the log is %q, want the beginning and the end of the long write", got)
		}
	})
}
