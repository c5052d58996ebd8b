//go:build campaign

package weblinks

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// receive starts the command, and returns its link.
func (l lab) receive(h *netns.Host, args string) (*process.Process, string) {
	p := l.start(h, "p2pnode --repo sender receive %s >&2", args)
	return p, linkPattern.FindString(must.Get(p.Await(l.Context(), linkPattern.MatchString)))
}

// cutter passes port 8000 of the sender on to its link. It resets the connection after every so many bytes, and calls cut.
func (l lab) cutter(every int64, cut func()) {
	var listener net.Listener
	must.Do(l.sender.Do(func() (err error) { listener, err = net.Listen("tcp", "10.9.0.2:8000"); return err }))
	l.Cleanup(func() { listener.Close() })
	var total atomic.Int64
	pass := func(from *net.TCPConn) {
		defer from.Close()
		to, err := l.sender.DialContext(l.Context(), "tcp", "10.9.0.2:4182")
		if err != nil {
			return
		}
		defer to.Close()
		go func() { io.Copy(from, to); from.CloseWrite() }()
		for n := int64(0); err == nil; {
			n, err = io.CopyN(to, from, 1<<20)
			if total.Add(n)%every < n {
				from.SetLinger(0)
				cut()
				return
			}
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go pass(conn.(*net.TCPConn))
		}
	}()
}

// uploadWithCuts has a browser send files of a total size to the folder "in", with ten cuts and a kill of the receiver.
// Each cut loses the megabytes in the sockets, so a total below about 3 GB misses the limit of copies.
func (l lab) uploadWithCuts(open func(lab, string) *browser, size int64, names ...string) {
	receiver, link := l.receive(l.sender, "--web in")
	first, killed := receiver, make(chan int64, 1)
	var cuts atomic.Int32
	l.cutter(size/23*2, func() {
		if cuts.Add(1) == 6 {
			peak := must.Get(first.Memory()).Peak
			first.Kill()
			killed <- peak
		}
	})
	b := open(l, strings.Replace(link, ":4182", ":8000", 1))
	before := l.lanBytes(l.visitor)
	b.choose("#files", names...)
	testbed.Await(l, patience, "kill", func() bool { return len(killed) > 0 })
	b.see("Waiting for the receiver")
	b.look("waiting")
	receiver, again := l.receive(l.sender, "--web in")
	if again != link {
		l.Fatal("the link has changed")
	}
	b.see("arrived.")
	if cuts.Load() < 11 {
		l.Errorf("only %d cuts", cuts.Load())
	}
	l.atMost("copies sent", (l.lanBytes(l.visitor)-before)/float64(size), 1.05)
	l.atMost("MB of memory", float64(max(<-killed, must.Get(receiver.Memory()).Peak))/1e6, 200)
	receiver.Stop()
}

func TestUploadLargeFile(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	l.write("été.bin", *largeSize)
	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		l.uploadWithCuts(open, *largeSize, "été.bin")
		l.sh(l.sender, "cmp été.bin in/été.bin; rm in/été.bin; rmdir in")
	})
}

func TestUploadPhotos(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	var names []string
	for i := range *photos { // a fifth have the same name, and all have the same size and time
		name := fmt.Sprintf("camera/%d/IMG_%d.jpg", i, max(i, *photos/5))
		l.write(name, photoSize)
		must.Do(os.Chtimes(filepath.Join(l.dir, name), time.Time{}, time.Unix(1e9, 0)))
		names = append(names, name)
	}
	const sums = "cksum %s | cut -d' ' -f1,2 | sort"
	want := l.sh(l.sender, sums, "camera/*/*")
	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		l.uploadWithCuts(open, int64(*photos)*photoSize, names...)
		if l.sh(l.sender, sums+"; rm -r in", "in/*") != want {
			l.Error("the photos differ")
		}
	})
}

func TestUploadFolderAndText(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	l.write("trip/day 1/é #?%.jpg", 1e6)
	l.write("trip/empty", 0)
	l.write("aux.txt", 1e7)
	receiver, link := l.receive(l.sender, "--web in")
	b := l.chromium(link)
	b.choose("#folder", "trip")
	b.see("All 2 files have arrived")

	before := l.lanBytes(l.visitor)
	b.visit(link)
	b.choose("#folder", "trip")
	b.see("All 2 files have arrived")
	l.atMost("kB for a folder that is chosen again", (l.lanBytes(l.visitor)-before)/1e3, 100)

	b.eval(`document.querySelector("#text").value = "the door code"; document.querySelector("#send").click()`)
	must.Get(receiver.Await(l.Context(), func(line string) bool { return strings.HasSuffix(line, "writes: the door code") }))
	b.choose("#files", "aux.txt")
	b.see("device on Windows")
	b.see("Only")
	b.look("refused")

	b.call("Emulation.setScriptExecutionDisabled", object{"value": true})
	for _, step := range [][3]string{{"#files", "aux.txt", "device on Windows"}, {"#folder", "trip", "All 2 files have arrived"}} {
		b.visit(link)
		b.choose(step[0], step[1])
		b.await(fmt.Sprintf("document.querySelector(%q).files.length > 0", step[0]))
		b.eval(`document.querySelector("#send").click()`)
		b.see(step[2])
	}
	b.look("without-scripts")
	receiver.Stop()
	l.sh(l.sender, "diff -r trip in/trip; diff -r trip 'in/trip (2)'; rm -r in/trip* in/message.txt; rmdir in")
}

func TestUploadLeavesRoom(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	l.write("large", 39<<20) // it would fit, but for the reserve
	l.write("small", 1<<20)
	p := l.start(l.sender, "unshare -m sh -ec 'mkdir in; mount -t tmpfs -o size=40m none in; exec p2pnode --repo sender receive --web in' >&2")
	link := linkPattern.FindString(must.Get(p.Await(l.Context(), linkPattern.MatchString)))
	inside := fmt.Sprintf("/proc/%d/cwd/in", p.Pid())
	refused := func(args string) {
		if said := l.sh(l.visitor, "curl -sS "+args, link); !strings.Contains(said, "no room") {
			l.Errorf("curl %s: %s", args, said)
		}
	}
	refused("-T large %s")
	refused("-F file=@large %s")
	refused("-T - %sendless </dev/zero")
	l.sh(l.sender, "! cat /dev/zero >%s/filler", inside)
	refused("-T small %s")
	l.atMost("kB left behind", number(l.sh(l.sender, "rm %s/filler; du -sk %[1]s | cut -f1", inside)), 4)
	l.sh(l.visitor, "curl -fsS -T small %s; cmp small %s/small", link, inside)
}

func TestUploadThroughHost(t *testing.T) {
	l := newLab(t)
	l.cable(l.host)
	l.followGuide(l.sh(l.home, "p2pnode --repo sender init >/dev/null; p2pnode --repo sender id | head -1"))
	host := l.daemon(l.host, "host")
	via := "--web-via " + l.sh(l.host, "p2pnode --repo host id | grep '%s/tcp' | head -1", l.host.Addr())
	l.write("file", 2<<20)
	stored := func() float64 { return number(l.sh(l.host, "du -sk host | cut -f1")) }
	before := stored()
	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		var b *browser
		for range 20 { // each with a new process and connection
			receiver, link := l.receive(l.home, via+" in")
			if b == nil {
				b = open(l, link)
			}
			b.visit(link)
			b.choose("#files", "file")
			b.see("arrived.")
			receiver.Stop()
			l.sh(l.home, "cmp file in/file; rm in/file; rmdir in")
		}
	})
	l.atMost("kB that the host has stored", stored()-before, 100)

	// An upload outlasts kills of the host and of the receiver's daemon.
	l.write("film", 40<<20)
	l.home.SetLine(fabric.Line{Down: 5e6})
	daemon := l.daemon(l.home, "sender")
	_, link := l.receive(l.home, via+" in")
	b := l.chromium(link)
	b.choose("#files", "film")
	reach := func(megabytes float64) {
		testbed.Await(l, patience, "progress", func() bool { return number(l.sh(l.home, "du -sm in | cut -f1")) > megabytes })
	}
	reach(5)
	host.Kill()
	b.see("Waiting for the receiver")
	l.daemon(l.host, "host")
	reach(20)
	daemon.Kill()
	b.see("Waiting for the receiver")
	l.daemon(l.home, "sender")
	b.see("arrived.")
	l.sh(l.home, "cmp film in/film; ! grep %s *.log", linkPattern.FindStringSubmatch(link)[1])
}

// TestNginx uses the guide's site without its certificate.
func TestNginx(t *testing.T) {
	l := newLab(t)
	l.cable(l.host)
	server := regexp.MustCompile("```nginx\n([^`]*)").FindSubmatch(must.Get(os.ReadFile(guidePath)))[1]
	server = regexp.MustCompile(`.*(ssl|return 301).*`).ReplaceAll(server, nil)
	must.Do(os.WriteFile(filepath.Join(l.dir, "nginx.conf"), fmt.Appendf(nil, "daemon off; pid nginx.pid; events {} http { %s }", server), 0o600))
	l.start(l.host, "nginx -p . -e nginx.log -c nginx.conf")
	l.daemon(l.home, "sender")
	l.sh(l.host, `alias p="p2pnode --repo host"
		p init; p config set web 127.0.0.1:4180; p config set web_url http://10.9.0.2; p config set web_for $(p2pnode --repo sender id | head -1)`)
	l.daemon(l.host, "host")
	via := "--web-via " + l.sh(l.host, "p2pnode --repo host id | grep '%s/tcp' | head -1", l.host.Addr())
	l.write("file", 8<<20)
	_, inbox := l.receive(l.home, via+" --max-size 10MB in")
	l.sh(l.visitor, "curl -fsS -F file=@file %s; cmp file in/file", inbox)
	for _, upload := range []string{"-T file", "-F file=@file"} {
		statuses := l.sh(l.visitor, `for i in $(seq 20); do curl -s -o /dev/null -w '%%{http_code}\n' %s %s; done | sort -u`, upload, inbox)
		if statuses != "413" {
			l.Errorf("curl %s beyond the link's size: statuses %q, want 413", upload, statuses)
		}
	}
	link := l.share(l.home, via+" file")
	l.sh(l.visitor, "aria2c -q -x8 -s8 -k1M -o parts %sf/; cmp file parts; seq 40 | xargs -P40 -I{} sh -c 'wget -qO- %[1]sf/ | cmp - file'", link)
	testbed.Await(l, patience, "report of all visitors", func() bool {
		list := l.sh(l.home, "p2pnode --repo sender shares ls")
		return strings.Count(list, "Wget at 10.9.0.3 has downloaded") == 40 && strings.Contains(list, "aria2 at 10.9.0.3 has downloaded")
	})
}
