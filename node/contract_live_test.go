package node_test

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// liveMethods returns the rows of methods for versions.
func liveMethods() []method {
	live := func(f *fixture) string { return publishText(f.t, f.n, "version", node.ShareOptions{}) }
	return []method{
		{"node.Node.Copies", varies, func(f *fixture) []any { live(f); return []any{liveID} }},
		{"node.Node.LiveVersions", varies, func(f *fixture) []any { live(f); return []any{liveID} }},
		{"node.Node.RevertLive", 0, func(f *fixture) []any { live(f); return []any{liveID, cidOfText(f.t, f.n, "version")} }},
		{"node.Node.WaitCopies", waits, func(f *fixture) []any { live(f); return []any{liveID, cidOfText(f.t, f.n, "version"), 1} }},
		{"node.Node.WantCopies", 0, func(f *fixture) []any { live(f); return []any{liveID, 1} }},
		{"node.Node.ForgetFollower", mayFail, func(f *fixture) []any { live(f); return []any{liveID, f.n.ID()} }},
		{"node.Node.Follow", waits, with("/ipns/k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8")},
		{"node.Node.FollowingPins", 0, nil},
		{"node.Node.Newest", varies, func(f *fixture) []any { return []any{live(f)} }},
		{"node.Node.PinNewest", varies | takesZero, func(f *fixture) []any { return []any{live(f), "name", func(node.PinProgress) {}} }},
		{"node.Node.ResumeShare", 0, func(f *fixture) []any { return []any{f.share} }},
		{"node.Node.ResumeTicket", varies, func(f *fixture) []any { return []any{live(f)} }},
		{"node.Node.TellReceivers", takesZero, func(f *fixture) []any { return []any{[]cid.Cid{f.share}} }},
		{"node.Node.UnpinNewest", varies, func(f *fixture) []any { return []any{must.Get(f.n.PinNewest(f.t.Context(), live(f), "", nil)).Follows} }},
	}
}
