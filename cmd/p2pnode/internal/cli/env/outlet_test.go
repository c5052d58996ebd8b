package env

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStalledReaderCostsOnlyMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		o, lost := NewOutlet(w), 0
		o.detach(func(messages int) { lost = messages; w.Close() })
		const sent = 3000
		line, began := strings.Repeat("x", 1023)+"\n", time.Now()
		for range sent {
			io.WriteString(o, line)
		}
		o.flush()
		if waited := time.Since(began); waited > stallTime+flushTime {
			t.Errorf("the writer has waited for %s", waited)
		}
		got, _ := io.ReadAll(r)
		if lost == 0 || string(got) != strings.Repeat(line, sent-lost) {
			t.Errorf("of %d messages, %d have arrived and %d are reported lost", sent, len(got)/len(line), lost)
		}
	})
}
