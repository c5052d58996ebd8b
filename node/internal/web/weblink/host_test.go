package weblink_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/web/weblink"
)

// lease sends a request as it is, and reports whether the host has accepted it.
func (m *machine) lease(host *machine, request string) bool {
	must.Do(m.Connect(m.w.Context(), host.Addrs()[0]))
	s := must.Get(m.host.NewStream(m.w.Context(), host.ID(), "/p2pnode/web/1"))
	defer s.Close()
	io.WriteString(s, request)
	answer, _ := io.ReadAll(s)
	return strings.Contains(string(answer), origin)
}

func TestHostRefuses(t *testing.T) {
	inWorld(t, func(w *world) {
		listed, unlisted := w.machine(node.Options{}), w.machine(node.Options{})
		host, text := w.machine(node.Options{}).hostFor(listed.ID()), unlisted.share(node.ShareOptions{}, files{"": "a"})
		for _, to := range []*machine{host, listed} {
			if _, err := adapter.Of(unlisted.Node).AddHostedLink(w.Context(), text, to.Addrs()[0]); !errors.Is(err, node.ErrWebRefused) {
				w.Errorf("got %v, want a refusal", err)
			}
		}
		must.Get(listed.OpenTicket(w.Context(), text))
		if _, err := adapter.Of(listed.Node).AddHostedLink(w.Context(), text, host.Addrs()[0]); !errors.Is(err, node.ErrNotShared) {
			w.Errorf("link of a received ticket: %v", err)
		}
		tooMany := `{"tickets":["` + strings.Repeat(text+`","`, 256) + text + `"]}`
		for _, request := range []string{"{", "[]", `{"tickets":["x"]}`, tooMany, strings.Repeat(" ", 1<<20) + "{}"} {
			if listed.lease(host, request) {
				w.Errorf("the host accepts %.20q", request)
			}
		}
	})
}

func TestHostServesOnlyBlocksThatTheSenderHas(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, content := w.machine(node.Options{}), w.machine(node.Options{}), files{"x": noise(1<<20 + 1), "empty": ""}
		host, text := w.machine(node.Options{}).hostFor(a.ID(), b.ID()), a.share(node.ShareOptions{}, content)
		link, elsewhere := a.link(host, text), ma.StringCast("/ip4/20.99.0.1/tcp/1")
		archive := host.get(200, link+"zip/").Body.String()
		for _, private := range []string{text, host.share(node.ShareOptions{}, files{"": "the host's own"})} {
			for _, proof := range []bool{true, false} {
				forged := ticket.Ticket{Root: must.Get(ticket.Parse(private)).Root, Secret: ticket.Secret([]byte(noise(16))), Proof: proof,
					Peer: peer.AddrInfo{ID: a.ID(), Addrs: []ma.Multiaddr{elsewhere}}}
				if !b.lease(host, fmt.Sprintf(`{"tickets":[%q]}`, forged)) {
					w.Fatal("the lease is refused")
				}
				host.get(503, "/s/"+weblink.KeyOf(forged.Secret, b.ID())+"/f/")
			}
		}
		if slices.ContainsFunc(host.host.Peerstore().Addrs(a.ID()), elsewhere.Equal) {
			w.Error("the host took an address from a ticket")
		}
		host.expect(archive, 200, b.link(host, b.share(node.ShareOptions{}, content))+"zip/")
		must.Do(b.Close())
		time.Sleep(time.Minute)
		must.Get(host.GC(w.Context(), node.GCOptions{}))
		host.expect(archive, 200, link+"zip/")
	})
}

func TestLease(t *testing.T) {
	inWorld(t, func(w *world) {
		sender := w.machine(node.Options{Repo: w.TempDir()})
		host := w.machine(node.Options{Repo: w.TempDir()}).hostFor(sender.ID())
		first, second := sender.share(node.ShareOptions{}, files{"": "1"}), sender.share(node.ShareOptions{}, files{"": "2"})
		one, two := sender.link(host, first)+"f/", sender.link(host, second)+"f/"
		must.Do(host.Close())
		host.start()
		host.hostFor(sender.ID()).get(503, one)
		time.Sleep(3 * time.Second)
		host.expect("1", 200, one)

		must.Do(sender.Close())
		offline := must.Get(node.Open(w.Context(), node.Options{Repo: sender.options.Repo, Offline: true}))
		must.Get(offline.Withdraw(w.Context(), first))
		must.Do(offline.Close())
		time.Sleep(45 * time.Second)
		host.get(503, one)
		sender.start()
		time.Sleep(2 * time.Minute)
		host.get(404, one)
		host.expect("2", 200, two)

		must.Get(sender.Withdraw(w.Context(), second))
		must.Do(sender.Close())
		host.get(404, two)
	})
}

func TestBandwidthOfHost(t *testing.T) {
	inWorld(t, func(w *world) {
		sender, host, data := w.machine(node.Options{}), w.machine(node.Options{}), noise(1e6)
		host.handler = adapter.Of(host.Node).HostLinks(origin, []peer.ID{sender.ID()}, 10e3)
		link, began := sender.link(host, sender.share(node.ShareOptions{}, files{"": data})), time.Now()
		host.expect(data, 200, link+"f/")
		if took := time.Since(began); took < 85*time.Second || took > 100*time.Second {
			w.Errorf("1 MB at 10 kB/s took %v", took)
		}
	})
}
