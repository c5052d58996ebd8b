package cli

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

func TestHintsNameTheRepo(t *testing.T) {
	a := new(env.Env)
	root := newRoot(a)
	if err := errors.Join(root.ParseFlags([]string{"--repo", "r"}), a.Begin(root, nil)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"run p2pnode init, or choose another repo with --repo":   "run p2pnode init --repo r, or choose another repo with --repo",
		"run p2pnode stop and then p2pnode daemon":               "run p2pnode stop --repo r and then p2pnode daemon --repo r",
		"to open: p2pnode doc open TICKET":                       "to open: p2pnode doc open --repo r TICKET",
		"ask the sender to run p2pnode share; or p2pnode pin ls": "ask the sender to run p2pnode share; or p2pnode pin ls --repo r",
		"by an alias: p2pnode doc members NAME":                  "by an alias: p2pnode doc members --repo r NAME",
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
		if got := a.ForRepo(text); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}
