package node_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// trait is a way in which a method differs from the rule: that it succeeds at once, returns the
// same twice, and fails after Close and for a zero value.
type trait uint

const (
	varies    trait = 1 << iota // a second call may return something else
	waits                       // it runs until its context ends
	mayFail                     // the fixture does not give it what it needs to succeed
	reports                     // it reports state, which needs nothing that Close releases
	takesZero                   // a zero ID or function has a meaning
	closes                      // it closes its receiver, so it never fails for that being closed
	onPrivate                   // its receiver is the fixture's private document
)

// method is a row of the table: "package.Type.Method", and valid arguments without the context.
type method struct {
	name   string
	traits trait
	args   func(*fixture) []any // nil for none
}

// with returns arguments that do not depend on the fixture.
func with(args ...any) func(*fixture) []any { return func(*fixture) []any { return args } }

func ofDir(f *fixture) []any  { return []any{f.dir} }
func ofFile(f *fixture) []any { return []any{f.file} }
func ofPath(f *fixture) []any { return []any{f.path("film")} }
func ofHead(f *fixture) []any { return []any{[]commit.ID{f.head}} }
func ofKey(*fixture) []any    { return []any{[]string{"bytes"}} }
func ofRoot(*fixture) []any   { return []any{[]string{}} }
func buffer(*fixture) []any   { return []any{make([]byte, 9)} }
func discard(*fixture) []any  { return []any{io.Discard} }
func ofCAR(f *fixture) []any  { return []any{bytes.NewReader(f.car)} }
func ofEdit(*fixture) []any   { return []any{edit} }

func edit(tx *crdt.Tx) error { tx.Set("key", rand.Text()); return nil }

// methods lists every exported method of node, gossip and crdt/replica, and those of Node.FS.
var methods = slices.Concat(baseMethods, privateMethods(), membersMethods(), syncMethods(), horizonMethods(), keeperMethods(), attachMethods(), followMethods(), denyMethods(), blocksMethods(), namesMethods(), liveMethods(), workspaceMethods())

var baseMethods = []method{
	{"node.Node.Add", 0, func(*fixture) []any {
		return []any{strings.NewReader("text"), node.AddOptions{Progress: func(int) {}}}
	}},
	{"node.Node.Addrs", varies, nil},
	{"node.Node.AllowPeer", 0, func(f *fixture) []any { return []any{f.stranger} }},
	{"node.Node.Backup", 0, func(*fixture) []any { return []any{io.Discard, []node.SavedSegment{{Name: "none"}}} }},
	{"node.Node.BanPeer", 0, func(f *fixture) []any { return []any{f.stranger} }},
	{"node.Node.CheckRoom", 0, func(f *fixture) []any { return []any{int64(1), []cid.Cid{f.file}} }},
	{"node.Node.Close", closes, nil},
	{"node.Node.Pause", 0, nil},
	{"node.Node.Resume", 0, nil},
	{"node.Node.Connect", 0, func(f *fixture) []any { return []any{f.peer.Addrs()[0]} }},
	{"node.Node.Advertise", varies, with("service")},
	{"node.Node.Dial", mayFail, func(f *fixture) []any { return []any{f.peer.Addrs()[0], "service"} }},
	{"node.Node.Find", waits, with("service")},
	{"node.Node.Host", reports, nil},
	{"node.Node.Listen", varies, func(*fixture) []any { return []any{rand.Text()} }},
	{"node.Node.Docs", 0, nil},
	{"node.Node.Doctor", varies, nil},
	{"node.Node.DoctorContent", varies, ofPath},
	{"node.Node.DoctorOf", varies, func(f *fixture) []any { return []any{f.dir.String()} }},
	{"node.Node.DoctorPeer", varies, func(f *fixture) []any { return []any{f.peerInfo()} }},
	{"node.Node.Downloads", 0, nil},
	{"node.Node.ExportCAR", 0, func(f *fixture) []any { return []any{f.path("film"), io.Discard} }},
	{"node.Node.FS", 0, ofDir},
	{"node.Node.FSContext", 0, ofDir},
	{"node.Node.FindProviders", varies | mayFail, ofDir},
	{"node.Node.GC", varies, with(node.GCOptions{})},
	{"node.Node.Get", 0, ofPath},
	{"node.Node.GetValue", mayFail, with("/ipns/nobody")},
	{"node.Node.Gossip", 0, nil},
	{"node.Node.ID", 0, nil},
	{"node.Node.ImportCAR", 0, ofCAR},
	{"node.Node.InPlace", 0, ofDir},
	{"node.Node.ConfirmDownload", 0, ofDir},
	{"node.Node.Downloaders", 0, ofDir},
	{"node.Node.IsOut", 0, ofDir},
	{"node.Node.Limits", reports, nil},
	{"node.Node.List", 0, func(f *fixture) []any { return []any{f.path("sub")} }},
	{"node.Node.ListTree", 0, func(f *fixture) []any { return []any{f.path("sub")} }},
	{"node.Node.Stat", 0, ofPath},
	{"node.Node.Diff", 0, func(f *fixture) []any { return []any{f.path("sub"), f.path("film")} }},
	{"node.Node.GetOnly", 0, func(f *fixture) []any {
		return []any{unixfs.Path{Root: f.dir}, node.Selection{Patterns: []string{"film"}}}
	}},
	{"node.Node.Mount", mayFail, func(f *fixture) []any { return []any{f.dir.String(), ".", node.MountOptions{}} }}, // that folder is not empty
	{"node.Node.Local", 0, nil},
	{"node.Node.NewAdd", 0, with(node.AddOptions{})},
	{"node.Node.NewImport", 0, nil},
	{"node.Node.Offer", mayFail, func(f *fixture) []any { return []any{f.peer.ID(), f.file} }},
	{"node.Node.Offers", waits, with(true)},
	{"node.Node.OpenFile", 0, ofPath},
	{"node.Node.OpenParts", 0, ofPath},
	{"node.Node.OpenTicket", 0, func(f *fixture) []any { return []any{f.ticket} }},
	{"node.Node.Part", 0, func(f *fixture) []any { return []any{f.share, func() {}} }},
	{"node.Node.PeerScore", 0, func(f *fixture) []any { return []any{f.peer.ID()} }},
	{"node.Node.PeerScores", 0, nil},
	{"node.Node.Peers", varies, nil},
	{"node.Node.PinWithPrivate", takesZero, func(f *fixture) []any { return []any{f.path("film"), "name", func(node.PinProgress) {}} }},
	{"node.Node.Pin", takesZero, func(f *fixture) []any { return []any{f.path("film"), "name", func(node.PinProgress) {}} }},
	{"node.Node.Pins", 0, nil},
	{"node.Node.RemoveDownload", mayFail, ofFile},
	{"node.Node.Lend", 0, ofFile},
	{"node.Node.Provide", 0, ofDir},
	{"node.Node.ProvideAll", 0, func(f *fixture) []any { return []any{[]cid.Cid{f.dir, f.file}} }},
	{"node.Node.Ready", mayFail, nil},
	{"node.Node.Receivers", 0, ofDir},
	{"node.Node.Relays", 0, nil},
	{"node.Node.Restore", varies, func(f *fixture) []any {
		return []any{[]string{f.carFile()}, node.RestoreOptions{Pinned: func(node.Pin) {}}}
	}},
	{"node.Node.Session", 0, nil},
	{"node.Node.SetLimits", 0, with(node.Limits{})},
	{"node.Node.Reservations", reports | varies, nil},
	{"node.Node.RelayPolicy", reports | mayFail, nil},
	{"node.Node.SetRelayPolicy", mayFail, with(node.RelayPolicy{})},
	{"node.Node.Shares", 0, nil},
	{"node.Node.Stats", varies, nil},
	{"node.Node.Ticket", varies, func(f *fixture) []any { return []any{f.share} }},
	{"node.Node.Transfers", varies, nil},
	{"node.Node.Unpin", 0, func(f *fixture) []any { return []any{f.add(node.AddOptions{})} }},
	{"node.Node.Unshare", 0, func(f *fixture) []any { return []any{f.add(node.AddOptions{Share: &node.ShareOptions{}})} }},
	{"node.Node.TicketRoute", 0, func(f *fixture) []any { return []any{f.ticket} }},
	{"node.Node.BrowserTicket", mayFail, func(f *fixture) []any { return []any{f.ticket} }},
	{"node.Node.AddRoutes", 0, with(node.RouteOptions{})},
	{"node.Node.ShareDoc", 0, func(f *fixture) []any { return []any{f.doc.ID().String(), node.DocShareOptions{}} }},
	{"node.Node.JoinDoc", 0, func(f *fixture) []any { return []any{f.docTicket(), rand.Text()} }},
	{"node.Node.Tickets", 0, func(f *fixture) []any { return []any{f.share} }},
	{"node.Node.Withdraw", varies, func(f *fixture) []any {
		return []any{must.Get(f.n.Ticket(f.t.Context(), f.add(node.AddOptions{Share: &node.ShareOptions{}})))}
	}},
	{"node.Node.UpdatePin", takesZero, func(f *fixture) []any {
		return []any{f.add(node.AddOptions{}), f.path("film"), func(node.PinProgress) {}}
	}},
	{"node.Node.Verify", varies, func(*fixture) []any { return []any{node.VerifyOptions{Problem: func(node.VerifyProblem) {}}} }},

	{"node.Adder.Abort", closes, nil},
	{"node.Adder.Again", 0, with("twin", "sub/first")},
	{"node.Adder.Commit", takesZero, with(func(string, unixfs.Link) {})},
	{"node.Adder.Dir", 0, with("empty", fs.FileMode(0o700), time.Time{})},
	{"node.Adder.File", 0, func(*fixture) []any { return []any{"file", strings.NewReader("text"), fs.FileMode(0), time.Time{}} }},
	{"node.Adder.Link", mayFail, func(f *fixture) []any { return []any{"stored", unixfs.Link{Cid: f.file}} }},
	{"node.Adder.Remove", 0, with("sub/first")},
	{"node.Adder.Symlink", 0, with("link", "sub/first", time.Time{})},

	{"node.Importer.Add", 0, ofCAR},
	{"node.Importer.Close", closes, nil},
	{"node.Importer.Pin", 0, func(f *fixture) []any { return []any{[]cid.Cid{f.file}} }},

	{"node.Session.FetchDAG", 0, func(f *fixture) []any { return []any{f.dir, exchange.FetchOptions{Stops: []cid.Cid{f.file}}} }},
	{"node.Session.Get", 0, ofDir},
	{"node.Session.Hold", 0, ofDir},
	{"node.Session.Prefetch", 0, func(f *fixture) []any { return []any{[]cid.Cid{f.file}} }},
	{"node.Session.Progress", 0, nil},
	{"node.Session.Stream", 0, func(f *fixture) []any { return []any{f.file, true} }},

	{"node.File.Close", closes, nil},
	{"node.File.LimitReadAhead", 0, with(int64(1))},
	{"node.File.Link", 0, nil},
	{"node.File.Progress", 0, nil},
	{"node.File.Read", 0, buffer},
	{"node.File.ReadAheadUntil", 0, with(int64(1))},
	{"node.File.ReadAt", 0, func(*fixture) []any { return []any{make([]byte, 9), int64(1)} }},
	{"node.File.Seek", 0, with(int64(1), io.SeekStart)},
	{"node.File.Size", 0, nil},
	{"node.File.WriteTo", 0, discard},

	{"node.Tree.Close", closes, nil},
	{"node.Tree.Next", mayFail, nil}, // io.EOF
	{"node.Tree.Progress", 0, nil},
	{"node.Tree.Read", 0, buffer},
	{"node.Tree.WriteTo", 0, discard},

	{"fs.FS.Lstat", 0, with("link")},
	{"fs.FS.Open", 0, with("link")},
	{"fs.FS.ReadDir", 0, with("sub")},
	{"fs.FS.ReadLink", 0, with("link")},
	{"fs.FS.Stat", 0, with("link")},
	{"fs.ReadDirFile.Close", closes, nil},
	{"fs.ReadDirFile.Read", mayFail, buffer},
	{"fs.ReadDirFile.ReadDir", 0, with(-1)},
	{"fs.ReadDirFile.Stat", reports, nil},

	{"node.BackupFolder.Have", 0, nil},
	{"node.BackupFolder.Take", reports | varies, func(f *fixture) []any { return []any{bytes.NewReader(f.backup())} }},
	{"node.LockedError.Error", 0, nil},
	{"node.UnreachedError.Error", 0, nil},
	{"node.UnreachedError.Remedy", 0, nil},
	{"node.UnreachedError.Unwrap", reports, nil},

	{"gossip.Gossip.Advertises", takesZero, ofFile},
	{"gossip.Gossip.Forget", 0, with("left")},
	{"gossip.Gossip.Introduce", 0, func(f *fixture) []any { return []any{"topic", f.peerInfo()} }},
	{"gossip.Gossip.Join", takesZero, func(*fixture) []any { return []any{rand.Text(), gossip.Validator(accept)} }},
	{"gossip.Gossip.Run", mayFail, nil}, // the node runs it
	{"gossip.Gossip.Stats", varies, nil},
	{"gossip.Topic.Arrival", waits, nil},
	{"gossip.Topic.Close", closes, nil},
	{"gossip.Topic.Peers", 0, nil},
	{"gossip.Topic.Publish", 0, buffer},
	{"gossip.Topic.Subscribe", 0, nil},
	{"gossip.Subscription.Close", closes, nil},
	{"gossip.Subscription.Next", waits, nil},
	{"gossip.SizeError.Error", 0, nil},
	{"gossip.TopicError.Error", 0, nil},

	{"replica.Replica.Author", 0, nil},
	{"replica.Replica.Block", 0, func(f *fixture) []any { return []any{f.head.Cid()} }},
	{"replica.Replica.Close", closes, nil},
	{"replica.Replica.CreatePublic", 0, func(f *fixture) []any { return []any{rand.Text(), f.members()} }},
	{"replica.Replica.Docs", 0, nil},
	{"replica.Replica.Forget", 0, func(f *fixture) []any { return []any{f.newDoc(f.n).Name()} }},
	{"replica.Replica.ForgetIfSent", 0, func(f *fixture) []any { return []any{f.newDoc(f.n).Name()} }},
	{"replica.Replica.Import", 0, func(f *fixture) []any { return []any{f.docArchive(), rand.Text()} }},
	{"replica.Replica.Join", 0, func(f *fixture) []any { return []any{f.docTicket(), rand.Text()} }},
	{"replica.Replica.Online", reports, nil},
	{"replica.Replica.SetOnline", 0, with(true)},
	{"replica.Replica.SetPaused", 0, with(false)},
	{"replica.Replica.Open", 0, func(f *fixture) []any { return []any{f.doc.Name()} }},
	{"replica.Replica.Restore", 0, func(f *fixture) []any { return []any{f.newDoc(f.peer), replica.RestoreOptions{Tickets: true}} }},
	{"replica.Replica.Run", mayFail, nil}, // the node runs it
	{"replica.Replica.Stats", varies, nil},

	{"replica.Doc.At", 0, ofHead},
	{"replica.Doc.Compact", varies, nil},
	{"replica.Doc.Damage", reports, nil},
	{"replica.Doc.Diff", 0, func(f *fixture) []any { return []any{[]commit.ID{f.doc.ID()}} }},
	{"replica.Doc.Export", 0, discard},
	{"replica.Doc.Field", 0, ofKey},
	{"replica.Doc.Fields", 0, ofRoot},
	{"replica.Doc.Fork", 0, func(f *fixture) []any { return []any{rand.Text(), []commit.ID{f.head}} }},
	{"replica.Doc.From", 0, nil},
	{"replica.Doc.Gather", varies, ofEdit},
	{"replica.Doc.Get", 0, ofKey},
	{"replica.Doc.Has", takesZero, ofHead},
	{"replica.Doc.Heads", 0, nil},
	{"replica.Doc.History", 0, func(f *fixture) []any { return []any{[]commit.ID{f.doc.ID()}} }},
	{"replica.Doc.ID", 0, nil},
	{"replica.Doc.Invite", varies, func(f *fixture) []any { return []any{f.members()[0].Author, commit.Write} }},
	{"replica.Doc.Len", 0, nil},
	{"replica.Doc.Log", 0, nil},
	{"replica.Doc.Members", 0, nil},
	{"replica.Doc.Name", 0, nil},
	{"replica.Doc.Presences", waits | onPrivate, nil},
	{"replica.Doc.SetPresence", onPrivate, with("tab", []byte("here"))},
	{"replica.Doc.WaitDelivered", onPrivate | mayFail | takesZero, with([]commit.ID{})},
	{"replica.Doc.Rebuild", 0, nil},
	{"replica.Doc.Recoverable", 0, nil},
	{"replica.Doc.Redo", varies | mayFail, nil},
	{"replica.Doc.Role", takesZero, func(f *fixture) []any { return []any{f.members()[0].Author} }},
	{"replica.Doc.Share", varies, with(commit.Write)},
	{"replica.Doc.TicketState", 0, nil},
	{"replica.Doc.Undo", varies | mayFail, nil},
	{"replica.Doc.Update", varies, ofEdit},
	{"replica.Doc.View", 0, nil},
	{"replica.Doc.Wait", waits, func(*fixture) []any { return []any{[]commit.ID{{1}}} }},
	{"replica.Doc.Watch", waits, nil},

	{"replica.DamagedError.Error", 0, nil},
	{"replica.DamagedError.Unwrap", 0, nil},
	{"replica.StatusError.Error", 0, nil},
	{"replica.Ticket.String", 0, nil},
}
