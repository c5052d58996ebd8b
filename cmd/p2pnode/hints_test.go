package main

import (
	"bytes"
	"log"
	"log/slog"
	"strings"
	"testing"
)

func TestHintsNameTheRepo(t *testing.T) {
	a := &app{repoFlag: "r", command: helpRoot()}
	for text, want := range map[string]string{
		"run p2pnode init, or choose another repo with --repo":   "run p2pnode init --repo r, or choose another repo with --repo",
		"run p2pnode stop and then p2pnode daemon":               "run p2pnode stop --repo r and then p2pnode daemon --repo r",
		"to open: p2pnode doc open TICKET":                       "to open: p2pnode doc open --repo r TICKET",
		"ask the sender to run p2pnode share; or p2pnode pin ls": "ask the sender to run p2pnode share; or p2pnode pin ls --repo r",
		"to get it on another machine: p2pnode get p2pgetabc":    "",
		"p2pnode restore --repo NEW FOLDER":                      "",
		`parse path "p2pnode gc"`:                                "",
		"a public machine that runs p2pnode daemon --relay":      "",
		"see p2pnode gc --help":                                  "",
		"use: p2pnode get TICKET":                                "",
		"connect to a p2pnode peer":                              "",
		"use the newer p2pnode version that wrote it":            "",
	} {
		if want == "" {
			want = text
		}
		if got := a.forRepo(text); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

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
