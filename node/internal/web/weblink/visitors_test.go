package weblink_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

// expectVisits compares the state and the bytes of each visit of the first link.
func (m *machine) expectVisits(want ...string) {
	m.w.Helper()
	time.Sleep(2 * time.Second)
	var got []string
	for _, v := range adapter.Of(m.Node).Links()[0].Visits {
		got = append(got, fmt.Sprint(v.State, " ", v.Sent))
	}
	if !slices.Equal(got, want) {
		m.w.Errorf("visits %q, want %q", got, want)
	}
}

func TestSenderSeesEachVisitor(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		link := sender.link(server, sender.share(node.ShareOptions{}, files{"": noise(1000)}))
		if got := adapter.Of(sender.Node).Links()[0].URL; got != link {
			w.Errorf("%s is listed as %s", link, got)
		}
		server.get(200, link)
		server.do(httptest.NewRequest("HEAD", link+"f/", nil))
		sender.expectVisits()
		for _, part := range []string{"900-", "0-499", "0-599"} {
			server.get(206, link+"f/", "Range", "bytes="+part)
		}
		server.getDuring(link+"f/", func() { sender.expectVisits("stopped 700", "running 0") })
		server.get(206, link+"f/", "Range", "bytes=500-", "User-Agent", "iPhone")
		sender.expectVisits("stopped 700", "complete 1000", "stopped 500")
		server.get(206, link+"f/", "Range", "bytes=500-")
		sender.expectVisits("complete 1000", "complete 1000", "stopped 500")
	})
}

func TestVisitorsWaitTheirTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		m, stalled := w.machine(node.Options{}), make(chan struct{})
		var begun atomic.Int32
		var visitors sync.WaitGroup
		for _, running := range []int32{48, 96, 96} {
			link := m.link(m, m.share(node.ShareOptions{}, files{"": "a"}))
			for range 60 {
				visitors.Go(func() {
					if got := m.getDuring(link+"f/", func() { begun.Add(1); <-stalled }); got != "a" {
						w.Errorf("a visitor gets %s", got)
					}
				})
			}
			synctest.Wait()
			m.get(200, link) // a page waits for no download
			if begun.Load() != running {
				w.Errorf("%d downloads run, want %d", begun.Load(), running)
			}
		}
		close(stalled)
		visitors.Wait()
		link, began := m.link(m, m.share(node.ShareOptions{}, files{"": "a"})), time.Now()
		for range 240 {
			m.get(200, link+"f/")
		}
		if took := time.Since(began); took < time.Second {
			w.Errorf("240 requests take only %v", took)
		}
	})
}

func TestGalleryCostsNoPhoto(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		var photo strings.Builder
		must.Do(png.Encode(&photo, &image.Gray{Pix: []byte(noise(320 * 320)), Stride: 320, Rect: image.Rect(0, 0, 320, 320)}))
		album := files{"broken.jpg": "no photo"}
		for i := range 70 {
			album[fmt.Sprint(i, ".png")] = photo.String()
		}
		sender.modified = time.Now() // the content then lies in the file's node
		link := sender.link(server, sender.share(node.ShareOptions{}, album))
		for page, want := range map[string]int{link: 60, server.href(link, "page=2"): 11, link + "?page=-1": 60, link + "?page=9": 11} {
			if got := strings.Count(server.get(200, page).Body.String(), "<img"); got != want {
				w.Errorf("%s has %d images, want %d", page, got, want)
			}
		}
		small := server.get(200, link+"t/9.png").Body
		if _, err := jpeg.Decode(bytes.NewReader(small.Bytes())); err != nil || small.Len() > 40e3 {
			w.Errorf("a thumbnail of %d bytes: %v", small.Len(), err)
		}
		server.get(404, link+"t/broken.jpg")
		server.get(404, link+"t/none.jpg")
		file := must.Get(ticket.Parse(sender.share(node.ShareOptions{}, files{"": photo.String()}))).Root
		if _, err := server.Local().Get(w.Context(), file); err == nil && server != sender {
			w.Error("the host has fetched a photo")
		}
		if server.href(link+"d/9.png", "/d/10.png") == "" {
			w.Error("a photo does not lead to the next")
		}
	})
}

func TestOnlyPassiveFilesOpenInPlace(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.machine(node.Options{})
		shown := files{"a.JPG": "<img", "a.mp4": "<video", "a.mp3": "<audio", "a.txt": "<iframe"}
		link := m.link(m, m.share(node.ShareOptions{}, shown))
		for name, element := range shown {
			h := m.get(206, link+"v/"+name, "Range", "bytes=1-").Header()
			if !strings.Contains(m.get(200, link+"d/"+name).Body.String(), element) || !strings.HasPrefix(h.Get("Content-Disposition"), "inline") ||
				!strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox allow-downloads;") {
				w.Errorf("%s: %v", name, h)
			}
		}
		active := files{"a.html": "<script>", "a.svg": "<svg>", "a.xml": "<a>", "a": "<html>"}
		link = m.link(m, m.share(node.ShareOptions{}, active))
		for name := range active {
			if h := m.get(200, link+"v/"+name).Header(); h.Get("Content-Type") != "application/octet-stream" || !strings.HasPrefix(h.Get("Content-Disposition"), "attachment") {
				w.Errorf("%s: %v", name, h)
			}
		}
	})
}

func TestStrangerGetsNoTunnelOrThumbnail(t *testing.T) {
	inWorld(t, func(w *world) {
		sender, stranger := w.machine(node.Options{}), w.machine(node.Options{})
		host := w.machine(node.Options{}).hostFor(sender.ID())
		text := sender.share(node.ShareOptions{}, files{"": "linked"})
		sender.link(host, text)
		linked, other := must.Get(ticket.Parse(text)), must.Get(ticket.Parse(sender.share(node.ShareOptions{}, files{"": "other"})))
		answers := func(from, to *machine, id protocol.ID, file cid.Cid) bool {
			must.Do(from.Connect(w.Context(), to.Addrs()[0]))
			s, err := from.host.NewStream(w.Context(), to.ID(), id)
			if err != nil {
				return false
			}
			defer s.Close()
			if file.Defined() {
				json.NewEncoder(s).Encode(map[string]any{"secret": linked.Secret, "file": file})
			} else {
				s.Write(linked.Secret[:])
			}
			_, err = s.Read(make([]byte, 1))
			return err == nil || err == io.EOF
		}
		const thumbnails, visits, uploads = "/p2pnode/web-thumbnail/1", "/p2pnode/web-visits/1", "/p2pnode/web-upload/1"
		if !answers(host, sender, thumbnails, linked.Root) || !answers(host, sender, visits, linked.Root) || !answers(sender, host, uploads, cid.Undef) {
			w.Error("a permitted request fails")
		}
		if answers(host, sender, thumbnails, other.Root) || answers(stranger, sender, thumbnails, linked.Root) ||
			answers(stranger, sender, visits, linked.Root) || answers(stranger, host, uploads, cid.Undef) {
			w.Error("a forbidden request is answered")
		}
	})
}

func TestMalformedReportIsDropped(t *testing.T) {
	inWorld(t, func(w *world) {
		sender := w.machine(node.Options{})
		host := w.machine(node.Options{}).hostFor(sender.ID())
		text := sender.share(node.ShareOptions{}, files{"": "a"})
		sender.link(host, text)
		for _, v := range []site.Visit{{State: site.Stopped}, {State: "other"}, {State: site.Running, Size: -1}, {State: site.Running, Name: strings.Repeat("a", 101)}} {
			s := must.Get(host.host.NewStream(w.Context(), sender.ID(), "/p2pnode/web-visits/1"))
			json.NewEncoder(s).Encode(map[string]any{"secret": must.Get(ticket.Parse(text)).Secret, "visits": []site.Visit{v}})
			sender.expectVisits("stopped 0")
			s.Close()
		}
	})
}

func TestUploadObeysTheHostsRate(t *testing.T) {
	inWorld(t, func(w *world) {
		owner, host := w.machine(node.Options{}), w.machine(node.Options{})
		host.handler = adapter.Of(host.Node).HostLinks(origin, []peer.ID{owner.ID()}, 100e3)
		in := must.Get(inbox.Open(w.TempDir(), w.TempDir()))
		defer in.Close()
		terms := webupload.Options{Key: "key", Expires: time.Now().Add(time.Hour), SizeMax: 1e6, FilesMax: 1, Report: func(webupload.Event) {}}
		conn, link, err := adapter.Of(owner.Node).OpenTunnel(w.Context(), "key", host.Addrs()[0])
		ready := make(chan time.Time)
		go must.Get(webupload.NewReceiver(in, terms)).ServeTunnel(w.Context(), must.Get(conn, err), func() { ready <- time.Now() })
		began := <-ready
		answer := must.Get(host.do(httptest.NewRequest("PUT", link+"a", strings.NewReader(noise(1e6)))))
		if took := time.Since(began); answer.StatusCode != 201 || took < 8*time.Second {
			w.Errorf("status %d after %v", answer.StatusCode, took)
		}
	})
}
