package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// about are the findings of one thing by their names; of those with one name the last.
func about(t *testing.T, n *node.Node, what string) map[string]node.Finding {
	t.Helper()
	list, err := n.DoctorOf(t.Context(), what)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]node.Finding)
	for f := range list {
		if f.Name == "" || f.Found == "" || (f.State == node.FindingOK) != (f.Do == "") {
			t.Errorf("want a name, a text, and a remedy exactly if it is not ok: %+v", f)
		}
		all[f.Name] = f
	}
	return all
}

// TestDoctorContent: where content is, and why it cannot be fetched, from both sides.
func TestDoctorContent(t *testing.T) {
	fetcher, holder := online(t, node.Options{}), online(t, node.Options{})
	link, err := holder.Add(t.Context(), strings.NewReader(strings.Repeat("doctor", 100_000)), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c := link.Cid
	all := about(t, fetcher, c.String())
	state(t, all, "here", node.FindingOK, "not stored locally")
	state(t, all, "peers", node.FindingProblem, "no peer")
	state(t, all, "verdict", node.FindingProblem, "")

	if err := fetcher.Connect(t.Context(), holder.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, time.Minute, "peer in the table", func() bool { return fetcher.Stats().DHT.TableSize > 0 })
	all = about(t, fetcher, c.String()+"/a/path")
	state(t, all, "provider", node.FindingOK, holder.ID().String())
	if p := all["provider"]; p.Path != "direct" || p.Peer != holder.ID().String() || !strings.Contains(p.Found, "has the content") {
		t.Errorf("got %+v", p)
	}
	state(t, all, "verdict", node.FindingOK, "can be fetched")

	all = about(t, holder, "/ipfs/"+c.String())
	state(t, all, "here", node.FindingOK, "all of the content")
	state(t, all, "verdict", node.FindingWarning, "unable to reach this node") // it listens on loopback
	if _, told := all["provided"]; !told {
		t.Error("does not say whether it is provided")
	}
	state(t, about(t, holder, c.String()+"/nothing"), "here", node.FindingProblem, "")

	missing, err := cid.Decode("bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy")
	if err != nil {
		t.Fatal(err)
	}
	state(t, about(t, fetcher, missing.String()), "verdict", node.FindingProblem, "no provider was found")
}

// TestDoctorPeer: how a peer is reached, or why it is not.
func TestDoctorPeer(t *testing.T) {
	n, other := online(t, node.Options{}), online(t, node.Options{Network: "other"})
	all := about(t, n, other.Addrs()[0])
	state(t, all, "standing", node.FindingOK, "")
	state(t, all, "path", node.FindingOK, "directly over ")
	state(t, all, "ping", node.FindingOK, "round-trip time")
	state(t, all, "program", node.FindingOK, "block exchange")
	state(t, all, "network", node.FindingWarning, "network other")
	state(t, all, "clock", node.FindingOK, "")

	if err := n.BanPeer(t.Context(), other.ID()); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, time.Minute, "end of the connection", func() bool { return len(n.Peers()) == 0 })
	all = about(t, n, other.ID().String())
	state(t, all, "standing", node.FindingProblem, "banned")
	state(t, all, "path", node.FindingProblem, "banned")

	off := online(t, node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	addr := off.Addrs()[0]
	if err := off.Close(); err != nil {
		t.Fatal(err)
	}
	all = about(t, n, addr)
	state(t, all, "address", node.FindingWarning, "refuses connections")
	state(t, all, "path", node.FindingProblem, "refuses connections")
	state(t, about(t, n, n.ID().String()), "path", node.FindingOK, "itself")
}

// A node accepts connections a moment before its exchange runs, and then pushes its longer list of protocols.
func TestDoctorAwaitsTheProtocolsOfAStartingPeer(t *testing.T) {
	starting := must.Get(libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0")))
	defer starting.Close()
	all := make(map[string]node.Finding)
	for f := range online(t, node.Options{}).DoctorPeer(t.Context(), *host.InfoFromHost(starting)) {
		all[f.Name] = f
		if f.Name == "ping" {
			starting.SetStreamHandler(exchange.Protocols()[0], func(s network.Stream) { s.Reset() })
		}
	}
	state(t, all, "program", node.FindingOK, "block exchange")
}

func TestDoctorOfNothing(t *testing.T) {
	n := online(t, node.Options{})
	var path *unixfs.PathError
	if _, err := n.DoctorOf(t.Context(), "nonsense"); !errors.As(err, &path) {
		t.Errorf("got %v", err)
	}
	if _, err := n.DoctorOf(t.Context(), "/ip4/127.0.0.1/tcp/1"); !errors.Is(err, node.ErrAddress) {
		t.Errorf("got %v", err)
	}
}

// TestDoctorTicket: a ticket that is no good here is told of, and of one that is, who has what it is for.
func TestDoctorTicket(t *testing.T) {
	holder, n, other := online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{Network: "other"})
	link, err := holder.Add(t.Context(), strings.NewReader("unlisted"), node.AddOptions{NoPin: true, Share: &node.ShareOptions{Name: "note"}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := holder.Ticket(t.Context(), link.Cid)
	if err != nil {
		t.Fatal(err)
	}
	all := about(t, n, text)
	state(t, all, "ticket", node.FindingOK, `"note"`)
	state(t, all, "provider", node.FindingOK, "has the content")
	state(t, all, "verdict", node.FindingOK, "can be fetched")
	if do := all["verdict"].Found + all["verdict"].Do; strings.Contains(do, link.Cid.String()) || strings.Contains(do, text) {
		t.Errorf("names what is unlisted: %s", do)
	}
	all = about(t, other, text)
	state(t, all, "ticket", node.FindingProblem, "another network")
	if len(all) != 1 {
		t.Errorf("goes on with %v", all)
	}
	if f := about(t, holder, text)["provided"]; !strings.Contains(f.Found, "the provider record ") { // published, or not yet
		t.Errorf("got %+v", f)
	}
}

// A withdrawn ticket is named as such, although its issuer still has the content.
func TestDoctorWithdrawnTicket(t *testing.T) {
	holder, n := online(t, node.Options{}), online(t, node.Options{})
	link, err := holder.Add(t.Context(), strings.NewReader("unlisted"), node.AddOptions{NoPin: true, Share: &node.ShareOptions{Name: "note"}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := holder.Ticket(t.Context(), link.Cid)
	if err == nil {
		err = holder.Unshare(t.Context(), link.Cid)
	}
	if err != nil {
		t.Fatal(err)
	}
	all := about(t, n, text)
	last, ok := all["verdict"]
	if !ok { // opening the ticket has met the issuer already
		last = all["ticket"]
	}
	if last.State != node.FindingProblem || !strings.Contains(last.Found, "withdrawn") {
		t.Errorf("got %+v", all)
	}
}
