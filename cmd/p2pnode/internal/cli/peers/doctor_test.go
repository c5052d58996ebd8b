package peers

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/node"
)

func TestDoctorLeadsWithItsVerdict(t *testing.T) {
	disk := node.Finding{Name: "disk", State: node.FindingOK, Found: "free"}
	reach := node.Finding{Name: "reach", State: node.FindingWarning, Found: "local", Do: "widen"}
	peers := node.Finding{Name: "peers", State: node.FindingProblem, Found: "none: why", Do: "join"}
	dht := node.Finding{Name: "dht", State: node.FindingProblem, Found: "empty", Do: "join"}
	verdict := node.Finding{Name: "verdict", State: node.FindingOK, Found: "fetchable"}
	for name, c := range map[string]struct {
		list  []node.Finding
		quiet bool
		err   error
		want  string
	}{
		"healthy": {list: []node.Finding{disk, disk}, want: "ok verdict all checks passed||ok disk free|ok disk free|"},
		"worst first": {list: []node.Finding{disk, peers, reach, dht},
			want: "problem verdict none (2 problems, 1 warning)||problem peers none: why| → join|problem dht empty|warning reach local| → widen|ok disk free|"},
		"own verdict":    {list: []node.Finding{reach, verdict}, want: "ok verdict fetchable||warning reach local| → widen|"},
		"quiet":          {list: []node.Finding{disk, reach}, quiet: true, want: "warning reach local| → widen|"},
		"quiet, healthy": {list: []node.Finding{disk, verdict}, quiet: true},
		"interrupted":    {list: []node.Finding{disk, disk}, err: io.ErrUnexpectedEOF, want: "ok disk free|ok disk free|"},
	} {
		var out strings.Builder
		a := &app{&env.Env{Stdout: &out, Stderr: io.Discard, Quiet: c.quiet}}
		err := a.printFindings(func(yield func(node.Finding, error) bool) {
			for _, f := range c.list {
				yield(f, nil)
			}
			if c.err != nil {
				yield(node.Finding{}, c.err)
			}
		})
		got := strings.ReplaceAll(regexp.MustCompile(` +`).ReplaceAllString(out.String(), " "), "\n", "|")
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestDoctorWithoutDaemonServesNoPeer(t *testing.T) {
	for check, want := range map[string]node.FindingState{"provided": node.FindingWarning, "provider": node.FindingOK} {
		var last node.Finding
		for last = range withoutDaemon(func(yield func(node.Finding, error) bool) {
			_ = yield(node.Finding{Name: check, State: node.FindingOK}, nil) && yield(node.Finding{Name: "verdict", State: node.FindingOK}, nil)
		}) {
		}
		if last.State != want {
			t.Errorf("after %s: got %+v, want %s", check, last, want)
		}
	}
}
