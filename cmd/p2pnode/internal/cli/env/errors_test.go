package env

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

func TestReport(t *testing.T) {
	for _, test := range []struct {
		err     error
		running bool
		json    bool
		code    int
		out     string
		stderr  string
	}{
		{nil, true, false, 0, "", ""},
		{errors.New("boom\x1b"), true, false, 1, "", "p2pnode: error: boom\\x1b\n"},
		{errors.New("unknown flag"), false, false, 2, "", "p2pnode: error: unknown flag\nhint: see p2pnode --help\n"},
		{errors.Join(errors.New("a"), errors.New("b")), true, false, 1, "", "p2pnode: error: a; b\n"},
		{&extract.NameError{Path: "x", What: "bad"}, true, false, 7, "", "p2pnode: error: extract x: bad\nhint: the directory is malformed or malicious; to read a single file: p2pnode cat CID/PATH\n"},
		{ErrSignal, true, false, 130, "", "p2pnode: error: interrupted\n"},
		{&control.Error{Code: 3, Message: "half"}, true, true, 3, `{"v":1,"type":"error","code":3,"message":"half"}` + "\n", "p2pnode: error: half\n"},
	} {
		var out, stderr bytes.Buffer
		a := &Env{Stdout: &out, Stderr: &stderr, running: test.running, JSON: test.json}
		if code := a.report(test.err); code != test.code || out.String() != test.out || stderr.String() != test.stderr {
			t.Errorf("%v: code %d, out %q, err %q", test.err, code, out.String(), stderr.String())
		}
	}
}

// The user has made no repo and started no daemon, so the usual hint to stop that would mislead.
func TestLockedTemporaryRepoIsExplained(t *testing.T) {
	var stderr bytes.Buffer
	a := &Env{Stdout: new(bytes.Buffer), Stderr: &stderr, running: true}
	code := a.report(&node.LockedError{Repo: download.TempRepo(ticket.Ticket{})})
	if code != int(control.CodeLocked) || !strings.Contains(stderr.String(), "reads the same ticket") {
		t.Errorf("exit code %d and %q, want %d and a hint at the other command", code, stderr.String(), control.CodeLocked)
	}
}
