//go:build campaign

package workspaces

import (
	"flag"
	"strings"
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
	t    *testing.T
	node process.P2PNode
}

func start(t *testing.T, binary string) *member {
	m := &member{t: t, node: process.P2PNode{Binary: binary, Repo: t.TempDir(), Tied: true}}
	m.resume()
	m.node.Listen, _, _ = strings.Cut(m.node.Addr(), "/p2p/") // so that the others find it after a stop
	return m
}

func (m *member) stop() { m.node.Kill() }

func (m *member) resume() {
	must.Succeed(m.t, m.node.Start(m.t.Context()))
	m.t.Cleanup(m.node.Kill)

	client := must.Get(control.Dial(m.t.Context(), m.node.Repo))
	m.t.Cleanup(func() { client.Close() })
	m.Client = client.Lenient() // one member runs release 0.6.0
}

// run returns the output of a command, which works on the repo itself while the daemon is stopped.
func (m *member) run(args ...string) string {
	m.t.Helper()
	out, err := m.node.Command(m.t.Context(), args...)
	if err != nil {
		m.t.Fatal(err)
	}
	return strings.TrimSpace(out)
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
func (m *member) resident() int { return int(must.Get(m.node.Memory()).RSS / 1e6) }

func (m *member) cpuTime() time.Duration { return must.Get(process.CPUTime(m.node.Pid())) }
