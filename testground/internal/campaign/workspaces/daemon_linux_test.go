package workspaces

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var binaryFlag = flag.String("workspaces.binary", "", "p2pnode binary of this code (default: build it)")

func program(t *testing.T) string {
	if *binaryFlag != "" {
		return *binaryFlag
	}
	return must.Get(process.Build(t.Context(), t.TempDir()))
}

type daemon struct {
	*control.Client
	t       *testing.T
	process *process.Process
}

func start(t *testing.T, binary string) *daemon {
	n := process.P2PNode{Binary: binary, Repo: t.TempDir(), Tied: true}
	must.Succeed(t, n.Start(t.Context()))
	t.Cleanup(n.Kill)

	client := must.Get(control.Dial(t.Context(), n.Repo))
	t.Cleanup(func() { client.Close() })
	return &daemon{Client: client, t: t, process: n.Process}
}

// await polls, since another process has no event to wait for.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Since(began) > 3*time.Minute {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func (d *daemon) card() string { return must.Get(d.Card(d.t.Context())).Card }

func (d *daemon) ticket() string {
	return must.Get(d.ShareDoc(d.t.Context(), "acme", "write", "")).Ticket
}

func (d *daemon) join(ticket, name string) { must.Get(d.OpenDoc(d.t.Context(), ticket, name, 0)) }

func (d *daemon) add(name string) {
	must.Get(d.AddToWorkspace(d.t.Context(), "acme", name))
	d.set("acme/"+name, "1")
}

func (d *daemon) set(doc, value string) {
	must.Get(d.SetDoc(d.t.Context(), control.DocPath{Doc: doc, Path: "/v"}, value))
}

func (d *daemon) get(doc string) string {
	v, _ := d.GetDoc(d.t.Context(), control.DocPath{Doc: doc, Path: "/v"}) // the value may not have arrived
	return string(v)
}

func (d *daemon) awaitValue(doc, want string) {
	d.t.Helper()
	await(d.t, want+" in "+doc, func() bool { return d.get(doc) == want })
}

func (d *daemon) awaitComplete() {
	d.t.Helper()
	await(d.t, "all documents", func() bool { return must.Get(d.WorkspaceStatus(d.t.Context(), "acme")).Complete })
}

// resident returns the daemon's resident memory in MB, with the pages of its program.
func (d *daemon) resident() int { return int(must.Get(d.process.Memory()).RSS / 1e6) }

func (d *daemon) cpuTime() time.Duration {
	const tick = 10 * time.Millisecond
	var user, system time.Duration
	fields := strings.Fields(string(must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.process.Pid())))))
	must.Get(fmt.Sscan(fields[13]+" "+fields[14], &user, &system))
	return (user + system) * tick
}
