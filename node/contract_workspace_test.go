package node_test

import (
	"crypto/rand"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// newWorkspace returns a workspace with the document "plan".
func (f *fixture) newWorkspace() *replica.Workspace {
	w := must.Get(docs(f.t, f.n).CreateWorkspace(f.t.Context(), rand.Text(), replica.PrivateOptions{Recovery: newCard()}))
	return must.Get(w, second(w.Create(f.t.Context(), "plan")))
}

func noRows(replica.PageChange, []crdt.Delta) ([]replica.ViewRow, error) { return nil, nil }

// workspaceMethods returns the rows of methods for workspaces.
func workspaceMethods() []method {
	return []method{
		{"replica.Doc.IsWorkspace", onPrivate | reports, nil},
		{"replica.Doc.Shuns", onPrivate | reports | takesZero, with(commit.Author{1})},
		{"replica.Doc.Workspace", onPrivate | reports, nil},
		{"replica.Replica.CreateWorkspace", varies, func(*fixture) []any { return []any{"", replica.PrivateOptions{Recovery: newCard()}} }},
		{"replica.Replica.Workspace", varies, func(f *fixture) []any { return []any{f.newWorkspace().Index().Name()} }},
		{"replica.Replica.Workspaces", varies, nil},
		{"replica.Workspace.Copy", varies, func(f *fixture) []any { return []any{must.Get(f.newWorkspace().Open(f.t.Context(), "plan")), ""} }},
		{"replica.UnsentError.Error", 0, nil},
		{"replica.Doc.Deleted", onPrivate, nil},
		{"replica.Doc.Peers", onPrivate, nil},
		{"replica.Replica.Peers", 0, nil},
		{"replica.Workspace.Admit", 0, func(f *fixture) []any { return []any{f.n.ID()} }},
		{"replica.Workspace.Connect", mayFail, func(f *fixture) []any { return []any{f.peer.ID()} }},
		{"replica.Workspace.CatchUp", 0, nil},
		{"replica.Workspace.Peers", 0, nil},
		{"replica.Workspace.Changes", varies | waits, with("")},
		{"replica.Workspace.DeleteView", 0, with("unused")},
		{"replica.Workspace.OpenView", varies, with(replica.ViewOptions{Name: "rows", Rows: noRows})},
		{"replica.Workspace.Create", varies, with("")},
		{"replica.Workspace.CreateWith", varies, with("", func(*crdt.Tx, []commit.ID) error { return nil })},
		{"replica.Workspace.Creator", varies, with("plan")},
		{"replica.Workspace.Delete", varies, with("plan")},
		{"replica.Workspace.Delivery", 0, nil},
		{"replica.Workspace.Docs", varies, nil},
		{"replica.Workspace.Forget", varies, nil},
		{"replica.Workspace.ForgetIfSent", varies, nil},
		{"replica.Workspace.FormerMembers", 0, nil},
		{"replica.Workspace.Index", varies | reports, nil},
		{"replica.Workspace.Leave", mayFail, with(replica.LeaveOptions{})},
		{"replica.Workspace.Merge", varies, with("plan")},
		{"replica.Workspace.Open", varies, with("plan")},
		{"replica.Workspace.OwnNewDocs", 0, nil},
		{"replica.Workspace.Ownership", 0, nil},
		{"replica.Workspace.Pending", 0, nil},
		{"replica.Workspace.Purge", mayFail, with([]string{"plan"})},
		{"replica.Workspace.Remove", mayFail, with(commit.Author{1}, replica.WorkspaceRemoveOptions{})},
		{"replica.Workspace.Rename", varies, with("plan", "roadmap")},
		{"replica.Workspace.Restore", mayFail, with("plan")},
		{"replica.Workspace.SetTitle", 0, with("Acme")},
		{"replica.Workspace.Settle", 0, with(replica.SettleOptions{})},
		{"replica.Workspace.TakeOver", mayFail, with(commit.Author{1}, replica.RecoveryKey{})},
		{"replica.Workspace.Title", 0, nil},
		{"replica.Workspace.Trash", 0, nil},
		{"replica.Workspace.MergedTwins", 0, nil},
		{"replica.Workspace.Twins", 0, nil},
		{"replica.Workspace.Unlist", mayFail, with("lost")},
		{"replica.Workspace.LateWork", 0, nil},
		{"replica.Workspace.VoidRemovals", 0, nil},
		{"replica.Workspace.WaitDelivered", 0, nil},
		{"replica.Workspace.WaitKept", mayFail, nil},
		{"replica.Workspace.WaitSent", 0, nil},
		{"replica.Workspace.Watch", varies | waits, nil},
	}
}
