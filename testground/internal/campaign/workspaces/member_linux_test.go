//go:build campaign

package workspaces

import (
	"flag"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed"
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

// A member works in the workspace "acme", through its daemon.
type member struct {
	*control.Client
	t       *testing.T
	process *process.Process
}

func start(t *testing.T, binary string) *member {
	n := process.P2PNode{Binary: binary, Repo: t.TempDir(), Tied: true}
	must.Succeed(t, n.Start(t.Context()))
	t.Cleanup(n.Kill)

	client := must.Get(control.Dial(t.Context(), n.Repo))
	t.Cleanup(func() { client.Close() })
	return &member{Client: client, t: t, process: n.Process}
}

// patience bounds the wait for another daemon.
const patience = 3 * time.Minute

func (m *member) card() string { return must.Get(m.Card(m.t.Context())).Card }

func (m *member) ticket() string {
	return must.Get(m.ShareDoc(m.t.Context(), "acme", "write", "")).Ticket
}

func (m *member) join(ticket, name string) { must.Get(m.OpenDoc(m.t.Context(), ticket, name, 0)) }

func (m *member) add(name string) {
	must.Get(m.AddToWorkspace(m.t.Context(), "acme", name))
	m.set("acme/"+name, "1")
}

func (m *member) set(doc, value string) {
	must.Get(m.SetDoc(m.t.Context(), control.DocPath{Doc: doc, Path: "/v"}, value))
}

func (m *member) get(doc string) string {
	v, _ := m.GetDoc(m.t.Context(), control.DocPath{Doc: doc, Path: "/v"}) // the value may not have arrived
	return string(v)
}

func (m *member) awaitValue(doc, want string) {
	m.t.Helper()
	testbed.Await(m.t, patience, want+" in "+doc, func() bool { return m.get(doc) == want })
}

func (m *member) awaitComplete() {
	m.t.Helper()
	testbed.Await(m.t, patience, "all documents", func() bool { return must.Get(m.WorkspaceStatus(m.t.Context(), "acme")).Complete })
}

// resident returns the daemon's resident memory in MB, with the pages of its program.
func (m *member) resident() int { return int(must.Get(m.process.Memory()).RSS / 1e6) }

func (m *member) cpuTime() time.Duration { return must.Get(process.CPUTime(m.process.Pid())) }
