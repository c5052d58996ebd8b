package env

import (
	"strings"
	"testing"
)

// The code of a usual ticket fits into 80 columns and 32 lines, and none is drawn where it does not fit.
func TestQRCode(t *testing.T) {
	text := "p2pget" + strings.Repeat("a7", 120)
	drawn := qrCode(text, 80)
	if n := strings.Count(drawn, "\n"); n == 0 || n > 32 {
		t.Errorf("%d lines", n)
	}
	if !strings.Contains(drawn, "█▀▀▀▀▀█") {
		t.Error("no corner")
	}
	if qrCode(text, 40) != "" {
		t.Error("drawn in 40 columns")
	}
}
