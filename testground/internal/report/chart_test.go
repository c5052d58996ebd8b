package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

func TestChartPlacesValues(t *testing.T) {
	p := newChart("", "")
	p.x.logarithmic = true
	p.path(ink.fill(), []Point{{1, -5}, {10, 0}, {100, 5}})
	want := fmt.Sprintf(`d="M %v %v %v"`, Point{left, bottom}, Point{(left + right) / 2, (top + bottom) / 2}, Point{right, top})
	if got := string(p.svg("")); !strings.Contains(got, want) {
		t.Errorf("no %s in\n%s", want, got)
	}
}

func TestValuesOfOneMomentAreADistribution(t *testing.T) {
	if got := kindOf("time_s", []measure.Point{{Peer: -1, Value: 2.1}, {Peer: -1, Value: 2.7}}); got != events {
		t.Errorf("got the kind %d, want %d", got, events)
	}
}
