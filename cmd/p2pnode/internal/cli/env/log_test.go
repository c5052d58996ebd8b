package env

import (
	"bytes"
	"log"
	"log/slog"
	"strings"
	"testing"
)

func TestMDNSMessagesBecomeDebugRecords(t *testing.T) {
	var records, rest bytes.Buffer
	debug := slog.New(slog.NewTextHandler(&records, &slog.HandlerOptions{Level: slog.LevelDebug}))
	std := log.New(mdnsLog{debug, &rest}, "", log.LstdFlags)
	std.Print("[zeroconf] no suitable IPv6 interface")
	std.Print("http: panic serving")
	if got := records.String(); !strings.Contains(got, "level=DEBUG") || !strings.Contains(got, "IPv6") || strings.Contains(got, "panic") {
		t.Errorf("records: %q", got)
	}
	if got := rest.String(); strings.Contains(got, "zeroconf") || !strings.Contains(got, "panic") {
		t.Errorf("standard error: %q", got)
	}
}
