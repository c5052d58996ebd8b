//go:build campaign

package weblinks

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/boxo/bitswap/message"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

var (
	pages    = flag.String("peers.pages", "", "absolute path of the built pages; without it the tests of browsers as peers are skipped")
	kubo     = flag.String("peers.kubo", "", "absolute path of Kubo's ipfs")
	peerSize = flag.Int64("peers.size", 1<<30, "bytes of the large file that the page saves")
	outage   = flag.Duration("peers.outage", 2*time.Minute, "how long the sender stays away during a download")
)

// pagesURL is on the visitor's loopback, which browsers trust as they do https.
const pagesURL = "http://127.0.0.1:8000/"

// newPeerLab is a lab whose visitor has the pages. Round trips take 50 ms, and the visitor is behind a symmetric NAT, as home is.
func newPeerLab(t *testing.T) lab {
	if *pages == "" {
		t.Skip("go run ./testground campaign browsers runs it")
	}
	symmetric := []nat.Options{{Symmetric: true}}
	hosts := must.Get(netns.Open(netns.Options{Hosts: 4, Parallel: true, Latency: func(_, _ int) time.Duration { return 25 * time.Millisecond },
		Routers: func(i int) []nat.Options { return map[int][]nat.Options{1: symmetric, 3: symmetric}[i] }}))
	t.Cleanup(func() { hosts.Close() })
	h := hosts.Hosts()
	l := lab{t, t.TempDir(), h[0], h[1], h[2], h[3]}

	var listener net.Listener
	must.Do(l.visitor.Do(func() (err error) { listener, err = net.Listen("tcp", "127.0.0.1:8000"); return err }))
	t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(fmt.Sprint(r.URL, r.Header), "p2pget") {
			t.Error("the page's server has seen a ticket")
		}
		http.ServeFile(w, r, filepath.Join(*pages, filepath.Clean(r.URL.Path)))
	}))
	return l
}

// pageOf shares something for browsers, and returns the page's URL with the ticket.
func (l lab) pageOf(h *netns.Host, args string) (url, ticket string) {
	ticket = l.sh(h, "p2pnode --repo sender share -q --browser %s", args)
	return pagesURL + "#" + ticket, ticket
}

// click presses the first button with a text, once it is there.
func (b *browser) click(text string) {
	b.Helper()
	button := fmt.Sprintf(`[...document.querySelectorAll("button")].find(b => b.checkVisibility() && b.textContent.startsWith(%q))`, text)
	b.awaitOrFail("!!" + button)
	b.eval(button + ".click()")
}

// awaitOrFail is await, but ends the test as soon as the page reports an error.
func (b *browser) awaitOrFail(condition string) {
	b.Helper()
	b.await(condition + ` || !!document.querySelector(".failed")`)
	if b.eval(condition)["value"] != true {
		b.Fatal(b.eval("document.body.innerText")["value"])
	}
}

// save clicks a button, and returns how long the page took to verify the download.
func (b *browser) save(button string) time.Duration {
	b.Helper()
	b.click(button)
	began := time.Now()
	b.awaitOrFail(`!!document.querySelector(".done")`)
	return time.Since(began)
}

// refuses checks that the page reports an error, and has saved nothing.
func (b *browser) refuses(text string) {
	b.Helper()
	b.await(`!!document.querySelector(".failed, .done")`)
	if got := fmt.Sprint(b.eval("document.body.innerText")["value"]); !strings.Contains(got, text) {
		b.Errorf("the page says %q, want %q", got, text)
	}
	if saved := must.Get(filepath.Glob(filepath.Join(b.dir, b.folder, "*.bin*"))); len(saved) > 0 {
		b.Errorf("the page has saved %v", saved)
	}
}

func TestPeerSavesLargeFile(t *testing.T) {
	l := newPeerLab(t)
	l.cable(l.sender)
	l.sh(l.sender, "p2pnode --repo sender init && p2pnode --repo sender config set no_announce %s", l.sender.Addr())
	l.daemon(l.sender, "sender")
	l.write("large.bin", *peerSize)
	url, _ := l.pageOf(l.sender, "large.bin")

	b := l.chromium(url)
	took := b.save("Save")
	b.expect("large.bin", "large.bin")
	l.Logf("%d MiB in %.0f s", *peerSize>>20, took.Seconds())
}

func TestPeerSavesFolder(t *testing.T) {
	const markup = `<img src=x onerror=alert(1)>.html`
	l := newPeerLab(t)
	l.daemon(l.sender, "sender")
	l.write("holiday/"+markup, 3<<20)
	l.write("holiday/empty", 0)
	for i := range 1200 { // with names so long that the folder is sharded
		l.write(fmt.Sprintf("holiday/été 日本/%d%s", i, strings.Repeat("-", 200)), int64(i))
	}
	l.sh(l.sender, "mkdir holiday/nothing; head -c 40000000 /dev/zero >holiday/zeros")

	url, _ := l.pageOf(l.sender, "holiday")
	b := l.chromium(url)
	b.see(markup)
	b.save("Save as zip")
	b.look("saved")
	testbed.Await(l, patience, "download", func() bool { return l.size(b.folder+"/holiday.zip") > 0 })
	must.Do(os.Rename(filepath.Join(l.dir, "holiday", markup), filepath.Join(l.dir, "holiday", "_img src=x onerror=alert(1)_.html"))) // for Windows
	l.sh(l.visitor, "python3 -m zipfile -e %s/holiday.zip out; diff -r holiday out/holiday", b.folder)

	// The rows are in order, the status of a late one is in sight, and the browser's Back button stays in the share.
	b.click("été")
	b.click("Show more")
	b.awaitOrFail(`document.querySelectorAll("li").length == 400`)
	b.awaitOrFail(`[...document.querySelectorAll("li bdi")].every((row, i) => parseInt(row.textContent) == i)`)
	b.eval(`document.querySelector("li:last-child").scrollIntoView()`)
	b.save("399-")
	b.awaitOrFail(`scrollY > innerHeight && document.querySelector("#status").getBoundingClientRect().top >= 0`)
	b.look("late row")
	b.eval("history.back()")
	b.see("zeros")

	l.write("live/first", 10)
	url, _ = l.pageOf(l.sender, "--live --once live")
	l.write("live/second", 10)
	l.pageOf(l.sender, "--live --once live")
	b.visit("about:blank")
	b.visit(url)
	b.save("second")
	b.expect("second", "live/second")
}

func TestPeerInEachBrowser(t *testing.T) {
	l := newPeerLab(t)
	l.write("small.bin", 16<<20)
	l.start(l.sender, "p2pnode --repo sender share -q --browser small.bin >ticket") // without a daemon
	testbed.Await(l, patience, "ticket", func() bool { return l.size("ticket") > 0 })

	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		for _, page := range []string{pagesURL, "file://" + *pages + "/index.html"} {
			b := open(l, page+"#"+l.sh(l.sender, "cat ticket"))
			b.save("Save")
			b.expect("small.bin", "small.bin")
		}
	})
}

// A download goes on after the sender's restart, and ends with the ticket.
func TestPeerLosesSender(t *testing.T) {
	l := newPeerLab(t)
	l.sender.SetLine(fabric.Line{Up: 20e6})
	daemon := l.daemon(l.sender, "sender")
	l.write("film.bin", 24<<20)
	url, ticket := l.pageOf(l.sender, "film.bin")
	b := l.chromium(url)
	begin := func() {
		b.click("Save")
		b.awaitOrFail(`document.querySelector("progress").value > 2e6`)
	}

	begin()
	b.look("progress")
	daemon.Stop()
	b.see("Cannot reach the sender")
	b.look("waiting")
	time.Sleep(*outage)
	b.awaitOrFail(`document.querySelector("progress").value > 2e6 && !document.querySelector("#transfer").hidden`)
	l.daemon(l.sender, "sender")
	back := time.Now()
	b.awaitOrFail(`!document.querySelector("#waiting").textContent`)
	l.atMost("seconds until the page has noticed the sender", time.Since(back).Seconds(), 150) // two attempts
	b.awaitOrFail(`!!document.querySelector(".done")`)
	b.expect("film.bin", "film.bin")

	l.pageOf(l.sender, "film.bin") // another ticket keeps the blocks
	begin()
	l.sh(l.sender, "p2pnode --repo sender shares rm %s", ticket)
	b.refuses("withdrawn")
	b.visit("about:blank")
	b.visit(url)
	b.refuses("withdrawn")
	b.look("withdrawn")
}

func TestPeerTakesAnotherTicketForACutOne(t *testing.T) {
	l := newPeerLab(t)
	daemon := l.daemon(l.sender, "sender")
	l.write("note.bin", 100)
	url, ticket := l.pageOf(l.sender, "note.bin")
	daemon.Stop()

	b := l.chromium(url[:len(url)-10])
	b.refuses("Copy it again")
	b.eval(fmt.Sprintf(`document.querySelector("#ticket").value = %q`, ticket))
	b.click("Open")
	b.see("Cannot reach the sender")
	l.daemon(l.sender, "sender")
	b.save("Save")
	b.expect("note.bin", "note.bin")
}

func TestPeerRefusesCorruptBlock(t *testing.T) {
	const bitswap = "/ipfs/bitswap/1.2.0"
	l := newPeerLab(t)
	root := cid.NewCidV1(cid.Raw, must.Get(multihash.Sum([]byte("right"), multihash.SHA2_256, -1)))
	liar := must.Get(libp2p.New(libp2p.NoListenAddrs))
	defer liar.Close()
	at := ma.StringCast(fmt.Sprintf("/ip4/%s/udp/4101/quic-v1/webtransport", l.sender.Addr()))
	must.Do(l.sender.Do(func() error { return liar.Network().Listen(at) }))
	liar.SetStreamHandler(bitswap, func(wants network.Stream) {
		message.FromNet(wants)
		answer := message.New(false)
		answer.AddBlock(must.Get(blocks.NewBlockWithCid([]byte("wrong"), root)))
		if s, err := liar.NewStream(t.Context(), wants.Conn().RemotePeer(), bitswap); err == nil {
			answer.ToNetV1(s)
			s.Close()
		}
	})

	legacy := ticket.Ticket{Root: root, Name: "note.bin", Size: 5, Peer: peer.AddrInfo{ID: liar.ID(), Addrs: liar.Network().ListenAddresses()}}
	b := l.chromium(pagesURL + "#" + legacy.String())
	b.refuses("corrupt block")

	// The same sender after a rotation and a restart: the ticket's first certificate is unknown to it.
	a := slices.Clone(legacy.Peer.Addrs[0])
	a[len(a)-1], a[len(a)-2] = a[len(a)-2], ma.StringCast("/certhash/uEiAkH5a4DPGKUuOBjYw0CgwjvcJCJMD2K_1aluKR_tpevQ")[0]
	legacy.Peer.Addrs = []ma.Multiaddr{a}
	b.visit("about:blank")
	b.visit(pagesURL + "#" + legacy.String())
	b.refuses("corrupt block")
}

// After an outage, a block may come both as the answer to the old request and to its repetition.
func TestPeerAcceptsDuplicateBlock(t *testing.T) {
	const bitswap = "/ipfs/bitswap/1.2.0"
	l := newPeerLab(t)
	l.write("film.bin", 3<<20)
	data, store := must.Get(os.ReadFile(filepath.Join(l.dir, "film.bin"))), blockstore.NewMem()
	file := must.Get(build.File(t.Context(), store, bytes.NewReader(data), build.Options{}))

	sender := must.Get(libp2p.New(libp2p.NoListenAddrs))
	defer sender.Close()
	at := ma.StringCast(fmt.Sprintf("/ip4/%s/udp/4101/quic-v1/webtransport", l.sender.Addr()))
	must.Do(l.sender.Do(func() error { return sender.Network().Listen(at) }))
	sender.SetStreamHandler(bitswap, func(wants network.Stream) {
		answers, err := sender.NewStream(t.Context(), wants.Conn().RemotePeer(), bitswap)
		for err == nil {
			var m message.BitSwapMessage
			if m, _, err = message.FromNet(wants); err != nil {
				return
			}
			for _, want := range m.Wantlist() {
				answer := message.New(false)
				answer.AddBlock(must.Get(blocks.NewBlockWithCid(must.Get(store.Get(t.Context(), want.Cid)).RawData(), want.Cid)))
				err = errors.Join(answer.ToNetV1(answers), answer.ToNetV1(answers))
			}
		}
	})

	legacy := ticket.Ticket{Root: file.Cid, Name: "film.bin", Size: file.Size, Peer: peer.AddrInfo{ID: sender.ID(), Addrs: sender.Network().ListenAddresses()}}
	b := l.chromium(pagesURL + "#" + legacy.String())
	b.save("Save")
	b.expect("film.bin", "film.bin")
}

func TestPeerThroughRelay(t *testing.T) {
	l := newPeerLab(t)
	l.sh(l.host, "p2pnode --repo relay init && p2pnode --repo relay config set relay true")
	l.daemon(l.host, "relay")
	l.daemon(l.home, "sender")
	l.write("film.bin", 8<<20)
	relay := l.sh(l.host, "p2pnode --repo relay id | grep %s/tcp", l.host.Addr())
	url, _ := l.pageOf(l.home, "--via "+relay+" film.bin")

	b := l.chromium(url)
	b.refuses("p2pnode relay allow")
	l.sh(l.host, "p2pnode --repo relay relay allow $(p2pnode --repo sender id | head -1)")
	b.visit("about:blank")
	b.visit(url)
	took := b.save("Save")
	b.expect("film.bin", "film.bin")
	l.Logf("8 MiB at %.1f MB/s", 8<<20/1e6/took.Seconds())
}

// callHelia runs a function of the Helia page, and returns its result.
func (b *browser) callHelia(function string, args ...string) (r struct {
	Hash, Error string
	Seconds     float64
}) {
	b.Helper()
	b.visit("about:blank")
	b.visit(pagesURL + "helia.html")
	b.eval(fmt.Sprintf("%s(...%s).catch(e => ({error: e.stack})).then(r => window.result = JSON.stringify(r))", function, must.Get(json.Marshal(args))))
	b.await("!!window.result")
	must.Do(json.Unmarshal([]byte(b.eval("result")["value"].(string)), &r))
	if want := b.sh(b.visitor, "sha256sum public.bin")[:64]; r.Hash != want {
		b.Fatalf("%s%q: %+v", function, args, r)
	}
	return r
}

// Both daemons have their default listeners, and the same blocks. They take turns, and the median counts.
func TestPeerHeliaBesideKubo(t *testing.T) {
	const size, rounds = 32 << 20, 5
	l := newPeerLab(t)
	l.write("public.bin", size)
	l.sender.SetLine(fabric.Line{Up: 100e6, Down: 100e6})
	l.host.SetLine(fabric.Line{Up: 100e6, Down: 100e6})
	l.daemon(l.sender, "sender")
	root := l.sh(l.sender, "p2pnode --repo sender add -q public.bin")
	l.sh(l.host, "%s init && p2pnode --repo sender car export %s | %[1]s dag import", *kubo, root)
	l.start(l.host, "env IPFS_TELEMETRY=off %s daemon >kubo.log 2>&1", *kubo)
	testbed.Await(l, patience, "Kubo", func() bool { return l.sh(l.host, "grep -c 'Daemon is ready' kubo.log || true") == "1" })
	addrs := []string{
		l.sh(l.sender, "p2pnode --repo sender id | grep '%s/.*webtransport'", l.sender.Addr()),
		l.sh(l.host, `%s id -f '<addrs>\n' | grep '%s/.*webtransport'`, *kubo, l.host.Addr()),
	}

	b := l.chromium(pagesURL + "helia.html")
	var rates [2][]float64
	for range rounds {
		for i, addr := range addrs {
			rates[i] = append(rates[i], size/1e6/b.callHelia("fetchFrom", addr, root).Seconds)
		}
	}
	l.Logf("MB/s: p2pnode %.1f, Kubo %.1f", rates[0], rates[1])
	slices.Sort(rates[0])
	slices.Sort(rates[1])
	tie := score.AtMost(1).Recorded(1.006, 0.05)
	tie.Check(l, "Kubo's rate over ours", rates[1][rounds/2]/rates[0][rounds/2])
}

// A site knows only a gateway's /routing/v1, which names another daemon as the provider.
func TestPeerVerifiedFetch(t *testing.T) {
	l := newPeerLab(t)
	l.write("public.bin", 2<<20)
	l.daemon(l.sender, "sender")
	root := l.sh(l.sender, "p2pnode --repo sender add -q public.bin")
	provider := l.sh(l.sender, "p2pnode --repo sender id | grep %s/tcp", l.sender.Addr())
	l.sh(l.visitor, "p2pnode --repo router init; for s in 'gateway_routing true' 'gateway_mode no-fetch' 'bootstrap %s'; do p2pnode --repo router config set $s; done", provider)
	l.daemon(l.visitor, "router")
	testbed.Await(l, patience, "provider record", func() bool {
		record := l.sh(l.visitor, "curl -s http://127.0.0.1:8080/routing/v1/providers/%s", root)
		return strings.Contains(record, "/webtransport/certhash/") && strings.Contains(record, "/webrtc-direct/certhash/")
	})

	b := l.chromium(pagesURL + "helia.html")
	b.callHelia("fetchVerified", "http://127.0.0.1:8080", root)
	b.callHelia("fetchFrom", l.sh(l.sender, "p2pnode --repo sender id | grep '%s/.*webrtc-direct'", l.sender.Addr()), root)
}

func TestPeerListenersMemory(t *testing.T) {
	const rounds, settle = 3, 10 * time.Second
	l := newPeerLab(t)
	anonymous := regexp.MustCompile(`RssAnon:\s*(\d+) kB`)
	least := make(map[bool]float64)
	l.sh(l.sender, "p2pnode --repo sender init")
	for i := range 2 * rounds {
		on := i%2 == 1
		l.sh(l.sender, "p2pnode --repo sender config set browsers %t", on)
		daemon := l.daemon(l.sender, "sender")
		time.Sleep(settle)
		mb := number(string(anonymous.FindSubmatch(must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/status", daemon.Pid()))))[1])) * 1024 / 1e6
		l.Logf("browsers %t: %.1f MB", on, mb)
		if i < 2 || mb < least[on] {
			least[on] = mb
		}
		daemon.Stop()
	}
	l.atMost("MB of anonymous memory for the listeners", least[true]-least[false], 2)
}
