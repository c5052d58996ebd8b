package node_test

import (
	"crypto/rand"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// namesMethods returns the rows of methods for keys, names and pubsub.
func namesMethods() []method {
	ofName := func(f *fixture) []any { return []any{f.published().Name, node.ResolveOptions{}} }
	return []method{
		{"node.Node.ExportKey", varies, func(f *fixture) []any { return []any{f.newKey(), node.ExportOptions{}} }},
		{"node.Node.GenerateKey", varies, func(*fixture) []any { return []any{rand.Text(), node.KeyOptions{}} }},
		{"node.Node.GetCachedValue", varies, func(f *fixture) []any { return []any{"/ipns/" + string(must.Get(peer.Decode(f.published().Name)))} }},
		{"node.Node.ImportKey", varies, func(f *fixture) []any {
			return []any{rand.Text(), must.Get(f.n.ExportKey(f.t.Context(), f.newKey(), node.ExportOptions{}))}
		}},
		{"node.Node.Keys", 0, nil},
		{"node.Node.Names", varies, nil}, // Pending ends in the background
		{"node.Node.PublishName", varies, func(f *fixture) []any { return []any{f.dir.String(), node.PublishOptions{}} }},
		{"node.Node.RemoveKey", varies, func(f *fixture) []any { return []any{f.newKey()} }},
		{"node.Node.RenameKey", varies, func(f *fixture) []any { return []any{f.newKey(), rand.Text(), false} }},
		{"node.Node.ResolveName", 0, ofName},
		{"node.Node.ResolvePath", 0, func(f *fixture) []any { return []any{"/ipns/" + f.published().Name + "/film"} }},

		{"node.Node.PublishMessage", varies, func(*fixture) []any { return []any{"news", []byte("message")} }},
		{"node.Node.Subscribe", waits | takesZero, with("quiet", func() {})}, // a message to "news" may still be on its way
		{"node.Node.TopicPeers", varies, with("news")},
		{"node.Node.Topics", varies, nil},
		{"gossip.Subscription.NextNumbered", waits, nil},
		{"gossip.Topic.Messages", waits, nil},
		{"gossip.Topic.PeerEvents", waits, nil},
		{"gossip.Topic.Post", 0, buffer},
		{"gossip.Gossip.JoinPlain", 0, func(*fixture) []any { return []any{rand.Text()} }},
		{"gossip.Gossip.PlainPeers", varies, with("news")},
	}
}

func (f *fixture) newKey() string {
	return must.Get(f.n.GenerateKey(f.t.Context(), rand.Text(), node.KeyOptions{})).Label
}

func (f *fixture) published() node.NameRecord {
	return must.Get(f.n.PublishName(f.t.Context(), f.dir.String(), node.PublishOptions{Key: f.newKey(), Local: true}))
}
