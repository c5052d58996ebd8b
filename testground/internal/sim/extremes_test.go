package sim_test

import (
	"io"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// TestExtremeLinks: a useless link carries no echo within ten seconds, and a poor or very fast one does.
func TestExtremeLinks(t *testing.T) {
	eachMedium(t, func(b *bench) {
		for line, works := range map[fabric.Line]bool{
			{Loss: 1}: false, {Loss: 0.9999}: false, {Up: 1}: false, {Down: 1}: false, {Jitter: 1000 * time.Hour}: false,
			{Loss: 0.11}: true, {Up: 2000 * mbit, Down: 2000 * mbit, Jitter: 1, Loss: 1e-300}: true,
		} {
			x, _ := b.host(fabric.Line{})
			y, nic := b.host(fabric.Line{})
			echo(y)
			b.connect(x, y)
			s := b.stream(x, y)
			nic.SetLine(line)
			s.SetDeadline(time.Now().Add(10 * time.Second))
			go s.Write(make([]byte, 4000))
			if _, err := io.ReadFull(s, make([]byte, 4000)); (err == nil) != works {
				b.t.Errorf("%+v: the echo ends with %v", line, err)
			}
			if line.Loss > 0.9 {
				time.Sleep(time.Minute)
				if x.Connect(b.t.Context(), info(y)) == nil {
					b.t.Errorf("%+v: connected", line)
				}
			}
		}
	})
}

// TestOutage: a connection outlasts a short total loss.
func TestOutage(t *testing.T) {
	eachMedium(t, func(b *bench) {
		x, _ := b.host(fabric.Line{})
		y, nic := b.host(fabric.Line{})
		echo(y)
		b.connect(x, y)
		s := b.stream(x, y)
		nic.SetLine(fabric.Line{Loss: 1})
		time.AfterFunc(5*time.Second, func() { nic.SetLine(fabric.Line{}) })
		if took := b.trip(s); took < 5*time.Second {
			b.t.Errorf("an echo after %v", took)
		}
		time.Sleep(time.Minute)
		b.trip(s)
	})
}
