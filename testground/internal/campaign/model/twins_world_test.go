//go:build campaign

package model

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	tickets "github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

const (
	// Files consist of few different chunks, so that public and private ones overlap.
	twinChunks    = 10
	twinChunkSize = 256

	twinFolders = 5
	twinAddr    = "20.1.0.1"
)

// A twin is a node with a gateway, in a network of its own.
type twin struct {
	*world // for its network and clock
	rng    *rand.Rand

	node    *node.Node
	gateway http.Handler
	repo    string
	backup  string // the latest; "" before the first

	origin  *node.Node // has public content only
	friend  *node.Node // has public content, and exchanges tickets with the private twin
	asker   *node.Node // a stranger that is connected to the twin alone
	library *node.Node // has all blocks, and no network

	network   string
	neighbour *node.Node // dials the twin in the default network, and asks for nothing; nil in a named one
	overheard tap        // by the neighbour

	folders    []twinFolder
	attachment cid.Cid
	answers    []string

	isPrivate  bool
	withdrawn  []string         // tickets that the private twin has issued
	unfinished []tickets.Ticket // that it has received
}

// A twinFolder is content that may be public somewhere, private at the private twin, both or neither.
type twinFolder struct {
	files   [][]byte
	profile build.Profile
	blocks  []cid.Cid // the root comes first
	public  string    // the node that pins it
	private string    // the way in which the private twin has it
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

func newTwin(t *testing.T, seed uint64) *twin {
	tw := &twin{world: newWorld(t, nil), rng: rand.New(rand.NewPCG(seed, 0))}
	tw.network = pick(tw.rng, []string{networkName, node.DefaultNetwork})
	tw.library = tw.open(node.Options{Offline: true})
	tw.origin = tw.open(tw.optionsAt("20.2.0.1"))
	tw.friend = tw.open(tw.optionsAt("20.3.0.1"))
	elsewhere := tw.optionsAt("20.4.0.1")
	elsewhere.Network = "elsewhere"
	tw.asker = tw.open(elsewhere)
	if tw.network == node.DefaultNetwork {
		addr := netip.MustParseAddr("20.5.0.1")
		o := tw.networked(addr, tw.overheard.transport(tw.fabric.NIC(addr, fabric.Line{})))
		o.Network = tw.network
		tw.neighbour = tw.open(o)
	}

	tw.repo = tw.newPath("repo")
	tw.start()
	return tw
}

func (tw *twin) optionsAt(ip string) node.Options {
	addr := netip.MustParseAddr(ip)
	o := tw.networked(addr, tw.fabric.NIC(addr, fabric.Line{}).Transport())
	o.Network = tw.network
	return o
}

func (tw *twin) open(o node.Options) *node.Node {
	n, err := node.Open(tw.ctx(), o)
	must(err, "open a node")
	return n
}

func (tw *twin) start() {
	o := tw.optionsAt(twinAddr)
	o.Repo = tw.repo
	tw.node = tw.open(o)
	for _, peer := range []*node.Node{tw.origin, tw.friend, tw.asker} {
		must(tw.node.Connect(tw.ctx(), peer.Addrs()[0]), "connect the twin")
	}
	if tw.neighbour != nil {
		must(tw.neighbour.Connect(tw.ctx(), tw.node.Addrs()[0]), "connect the neighbour")
	}

	view := tw.node.Public()
	source := func(ctx context.Context) block.Getter { return view.Session(ctx) }
	handler, err := gateway.New(source, view.Local(), gateway.Options{LocalNetwork: true, Lend: view.Lend})
	must(err, "make a gateway")
	tw.gateway = handler
	tw.settle()
}

func (tw *twin) stop() {
	must(tw.node.Close(), "close the twin")
	tw.settle()
}

func (tw *twin) close() {
	for _, n := range []*node.Node{tw.node, tw.origin, tw.friend, tw.asker, tw.library, tw.neighbour} {
		if n != nil {
			must(n.Close(), "close a node")
		}
	}
	tw.fabric.Close()
}

// addPublicContent draws the folders, and pins the public ones.
func (tw *twin) addPublicContent() {
	pinners := map[string]*node.Node{"origin": tw.origin, "friend": tw.friend, "twin": tw.node}
	for i := range twinFolders {
		f := tw.drawFolder()
		if n := pinners[f.public]; n != nil {
			tw.add(n, f, node.AddOptions{})
		}
		tw.folders = append(tw.folders, f)
		tw.answers = append(tw.answers, fmt.Sprintf("folder %d: public at %s, private as %s: %v", i, f.public, f.private, shortCIDs(f.blocks...)))
	}
}

func (tw *twin) drawFolder() twinFolder {
	f := twinFolder{
		profile: build.V1_2025,
		public:  pick(tw.rng, []string{"origin", "origin", "origin", "friend", "twin", "nobody", "nobody", "nobody"}),
		private: pick(tw.rng, []string{"nothing", "nothing", "share", "delivered share", "old version", "withdrawn share", "ticket", "unfinished ticket"}),
	}
	f.profile.ChunkSize = twinChunkSize
	f.profile.V0 = tw.rng.IntN(4) == 0 // its leaves are not raw
	for range 3 {
		var content []byte
		for range tw.rng.IntN(4) {
			letter := byte('a' + tw.rng.IntN(twinChunks))
			content = append(content, bytes.Repeat([]byte{letter}, twinChunkSize)...)
		}
		f.files = append(f.files, content)
	}

	root, _ := tw.add(tw.library, f, node.AddOptions{})
	f.blocks = tw.below(root)
	return f
}

// below lists the blocks of a DAG of the library.
func (tw *twin) below(root cid.Cid) (blocks []cid.Cid) {
	err := dag.Walker{Blocks: tw.library.Local()}.Walk(tw.ctx(), root, func(n *dag.Node) error {
		blocks = append(blocks, n.Cid)
		return nil
	})
	must(err, "list the blocks of %s", root)
	return blocks
}

func (tw *twin) add(n *node.Node, f twinFolder, o node.AddOptions) (root cid.Cid, ticket string) {
	o.Profile = f.profile
	o.Ticket = func(text string) { ticket = text }
	adder := n.NewAdd(o)
	for i, content := range f.files {
		_, err := adder.File(tw.ctx(), fmt.Sprint("file", i), bytes.NewReader(content), 0, time.Time{})
		must(err, "add a file")
	}
	link, err := adder.Commit(tw.ctx(), nil)
	must(err, "add a folder")
	return link.Cid, ticket
}

// addPrivateContent makes this the private twin. It draws no random number, so both twins take the same steps.
func (tw *twin) addPrivateContent() {
	tw.isPrivate = true
	for i, f := range tw.folders {
		share := node.AddOptions{Share: new(node.ShareOptions)}
		switch f.private {
		case "share":
			tw.add(tw.node, f, share)
		case "delivered share":
			_, ticket := tw.add(tw.node, f, share)
			tw.receive(tw.friend, ticket)
		case "old version": // which gc removes here, and the friend keeps
			share.Share.Live = fmt.Sprint("folder", i)
			_, ticket := tw.add(tw.node, f, share)
			tw.receive(tw.friend, ticket)
			for _, text := range []string{"second version", "third version"} {
				f.files = [][]byte{[]byte(text)}
				tw.add(tw.node, f, share)
			}
		case "withdrawn share":
			_, ticket := tw.add(tw.node, f, share)
			tw.withdrawn = append(tw.withdrawn, ticket)
		case "ticket":
			_, ticket := tw.add(tw.friend, f, share)
			tw.receive(tw.node, ticket)
		case "unfinished ticket":
			root, ticket := tw.add(tw.friend, f, share)
			_, err := tw.node.OpenTicket(tw.ctx(), ticket)
			must(err, "open a ticket")
			_, err = tw.node.Session(tw.ctx()).Get(tw.ctx(), root)
			must(err, "fetch the root of a ticket")
			tw.unfinished = append(tw.unfinished, parseTicket(ticket))
		}
	}
	tw.addAttachment()
}

func (tw *twin) receive(n *node.Node, ticket string) {
	share, err := n.OpenTicket(tw.ctx(), ticket)
	must(err, "open a ticket")
	must(n.ExportCAR(tw.ctx(), unixfs.Path{Root: share.Cid}, io.Discard), "fetch a share")
	tw.settle()
}

// addAttachment attaches a file to a private document, and has the friend fetch it.
func (tw *twin) addAttachment() {
	recovery := commit.NewCard(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.Person{})
	reader := commit.Grant{Card: documentsOf(tw.friend).Card(), Role: commit.Read}
	doc, err := documentsOf(tw.node).CreatePrivate(tw.ctx(), "album", replica.PrivateOptions{Recovery: recovery, Members: []commit.Grant{reader}})
	must(err, "create a document")
	blob, err := tw.node.Attach(tw.ctx(), strings.NewReader("photo"), "")
	must(err, "attach a file")
	_, err = doc.Update(tw.ctx(), func(tx *crdt.Tx) error { tx.Set("file", blob); return nil })
	must(err, "edit the document")
	tw.attachment = blob.Root

	var archive bytes.Buffer
	must(doc.Export(tw.ctx(), &archive), "export the document")
	_, err = documentsOf(tw.friend).Import(tw.ctx(), &archive, "album")
	must(err, "import the document")
	file, err := tw.friend.OpenAttachment(tw.ctx(), blob)
	must(err, "fetch the attachment")
	must(file.Close(), "close the attachment")
}

func shortCIDs(cids ...cid.Cid) (ends []string) {
	for _, c := range cids {
		text := c.String()
		ends = append(ends, text[len(text)-5:])
	}
	return ends
}
