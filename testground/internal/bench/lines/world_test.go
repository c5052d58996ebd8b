package lines

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/quicnet"
	"github.com/p2pnode/p2pnode/unixfs"
)

type nic interface {
	Transport() libp2p.Option
	SetGroup(int)
	Traffic() fabric.Traffic
}

// world is a cell's line in virtual time. Its first host is the sender, and the others are receivers, which reach only it.
type world struct {
	*testing.T
	cell Cell
	net  interface {
		Listen(netip.AddrPort) string
		SetCut(a, b int, c fabric.Cut)
	}
	newNIC func(netip.Addr, fabric.Line) nic
	nics   []nic
}

func (c Cell) latency(_, _ netip.Addr) time.Duration { return c.RTT / 2 }

// overTCP has connections that outlast any outage, as the kernel's do.
func overTCP(t *testing.T, c Cell) *world {
	f := fabric.New(fabric.Options{Latency: c.latency, Congestion: true, Strict: true, KeepAlive: 2 * time.Minute})
	t.Cleanup(f.Close)
	return &world{T: t, cell: c, net: f, newNIC: func(a netip.Addr, l fabric.Line) nic { return f.NIC(a, l) }}
}

func overQUIC(t *testing.T, c Cell) *world {
	n := quicnet.New(quicnet.Options{Latency: c.latency})
	t.Cleanup(n.Close)
	return &world{T: t, cell: c, net: n, newNIC: func(a netip.Addr, l fabric.Line) nic { return n.NIC(a, l) }}
}

func (w *world) addHost() (listen string, options []libp2p.Option) {
	addr := netip.AddrFrom4([4]byte{20, byte(len(w.nics)), 0, 1})
	line, group := fabric.Line{}, len(w.nics)
	if group == 0 {
		line = fabric.Line{Up: w.cell.Rate, Down: w.cell.Back, Queue: w.cell.Queue}
	}
	for other := 1; other < group; other++ {
		w.net.SetCut(other, group, fabric.Hold)
	}
	n := w.newNIC(addr, line)
	n.SetGroup(group)
	w.nics = append(w.nics, n)
	return w.net.Listen(netip.AddrPortFrom(addr, 4001)), []libp2p.Option{n.Transport(), libp2p.DisableIdentifyAddressDiscovery()}
}

// addNode makes a receiver a client of the DHT, as the commands do that run without a repo.
func (w *world) addNode() *node.Node {
	isReceiver := len(w.nics) > 0
	listen, options := w.addHost()
	n := must.Get(node.Open(w.Context(), node.Options{Network: "lines", NoMDNS: true, NoDHTServer: isReceiver, Listen: []string{listen}, Libp2p: options}))
	w.Cleanup(func() { n.Close() })
	return n
}

func (w *world) addPlainHost() host.Host {
	listen, options := w.addHost()
	h := must.Get(libp2p.New(append(options, libp2p.ListenAddrStrings(listen))...))
	w.Cleanup(func() { h.Close() })
	return h
}

func (w *world) received() (size int64) {
	for _, n := range w.nics[1:] {
		size += n.Traffic().BytesIn
	}
	return size
}

func (w *world) setDown(down bool) {
	cut := fabric.Open
	if down {
		cut = fabric.Hold
	}
	for group := 1; group < len(w.nics); group++ {
		w.net.SetCut(0, group, cut)
	}
}

type download func(context.Context) error

// measure runs downloads at once, through the cell's outages.
func (w *world) measure(downloads ...download) Cost {
	w.Helper()
	running, ctx := errgroup.WithContext(node.WithWait(w.Context(), 5*time.Minute))
	var outages sync.WaitGroup
	defer outages.Wait()
	outages.Go(func() { w.cell.Outages.Run(ctx, w.setDown) })

	began, before := time.Now(), w.received()
	for _, d := range downloads {
		running.Go(func() error { return d(ctx) })
	}
	must.Succeed(w, running.Wait())
	return Cost{Time: time.Since(began), Bytes: w.received() - before}
}

// measurePlain sends the cell's bytes on bare streams. Their hosts connect beforehand, for which TCP's handshake is added.
func (w *world) measurePlain(count int) Cost {
	const protocol = "/plain"
	size := w.cell.Size / count
	sender := w.addPlainHost()
	sender.SetStreamHandler(protocol, func(s network.Stream) {
		s.Write(make([]byte, size))
		s.Close()
	})

	var downloads []download
	for range count {
		h := w.addPlainHost()
		must.Succeed(w, h.Connect(w.Context(), peer.AddrInfo{ID: sender.ID(), Addrs: sender.Addrs()}))
		downloads = append(downloads, func(ctx context.Context) error {
			s, err := h.NewStream(ctx, sender.ID(), protocol)
			if err == nil {
				_, err = io.CopyN(io.Discard, s, int64(size))
			}
			return err
		})
	}
	cost := w.measure(downloads...)
	cost.Time += w.cell.RTT
	return cost
}

// add adds the file or folder with a name. Only a file with a time keeps its mode.
func (w *world) add(to *node.Node, files fstest.MapFS, name string, o node.AddOptions) unixfs.Path {
	adder := to.NewAdd(o)
	for at, f := range files {
		if below, ok := strings.CutPrefix(at, name); ok {
			var mode fs.FileMode
			if !f.ModTime.IsZero() {
				mode = f.Mode
			}
			must.Get(adder.File(w.Context(), strings.TrimPrefix(below, "/"), bytes.NewReader(f.Data), mode, f.ModTime))
		}
	}
	return unixfs.Path{Root: must.Get(adder.Commit(w.Context(), nil)).Cid}
}

// receiver is a node that may fetch a root.
type receiver struct {
	*node.Node
	root unixfs.Path
	out  string
}

// share returns a new node with the ticket of a file or folder.
func (w *world) share(from *node.Node, files fstest.MapFS, name string) receiver {
	r := receiver{w.addNode(), w.add(from, files, name, node.AddOptions{Share: new(node.ShareOptions)}), filepath.Join(w.TempDir(), name)}
	must.Get(r.OpenTicket(w.Context(), must.Get(from.Ticket(w.Context(), r.root.Root))))
	return r
}

func (r receiver) cat(ctx context.Context) error {
	f, err := r.OpenFile(ctx, r.root)
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	return os.WriteFile(r.out, data, 0o600)
}

func (r receiver) get(ctx context.Context) error {
	_, err := r.assemble(ctx, assemble.Options{Eager: true}, extract.Options{Record: extract.Record{InPlace: true}})
	return err
}

func (r receiver) assemble(ctx context.Context, fetch assemble.Options, write extract.Options) (extract.Result, error) {
	job, err := adapter.Of(r.Node).AssembleOnto(ctx, r.root, fetch)
	if err != nil {
		return extract.Result{}, err
	}
	defer job.Close()
	first, err := job.Plan(ctx)
	if err != nil {
		return extract.Result{}, err
	}
	return extract.Assemble(ctx, r.out, job, first, write)
}

// check compares what a receiver has written with its files.
func (r receiver) check(t *testing.T, files fstest.MapFS) {
	t.Helper()
	dir, name := filepath.Split(r.out)
	for at, f := range files {
		if got, err := os.ReadFile(filepath.Join(dir, at)); strings.HasPrefix(at, name) && !bytes.Equal(got, f.Data) {
			t.Fatalf("%s differs: %v", at, err)
		}
	}
}
