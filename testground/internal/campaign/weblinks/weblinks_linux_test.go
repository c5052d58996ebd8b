//go:build campaign

package weblinks

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

func (l lab) eachBrowser(f func(l lab, open func(lab, string) *browser)) {
	l.run("chromium", func(l lab) { f(l, lab.chromium) })
	l.run("firefox", func(l lab) { f(l, lab.firefox) })
}

func (l lab) inBrowsers(link, name, original string) {
	l.eachBrowser(func(l lab, open func(lab, string) *browser) { b := open(l, link); b.press(); b.expect(name, original) })
}

// zipAddress returns the address of the zip that a link's page offers. It names the version,
// without which the zip has the layout of release 0.3.0.
func (l lab) zipAddress(link string) string {
	page := l.sh(l.visitor, "curl -fsS %s", link)
	query := regexp.MustCompile(`\?version=\w+`).FindString(page)
	if query == "" {
		l.Fatalf("the page names no version:\n%s", page)
	}
	return link + "zip/" + query
}

// unpack compares a folder with its archive, as three programs read it.
func (l lab) unpack(folder string) {
	for _, command := range []string{"unzip -q %s.zip -d out", "7zz x -oout %s.zip", "python3 -m zipfile -e %s.zip out"} {
		if said := l.sh(l.visitor, command+" 2>&1; diff -r %[1]s out/%[1]s; rm -r out", folder); strings.Contains(strings.ToLower(said), "warning") {
			l.Error(said)
		}
	}
}

func TestManyFiles(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	daemon := l.daemon(l.sender, "sender")
	for i := range 10_000 {
		l.write(fmt.Sprintf("holiday/Tag %d/été 日本 %d", i%3, i), int64(i))
	}
	l.write("holiday/&amp;"+strings.Repeat("long", 20)+".html", 3<<20) // a zip would rename < and >, which Windows refuses
	link := l.share(l.sender, "--web --expires 7d holiday")
	l.Logf("%d MB of memory before any download", must.Get(daemon.Memory()).Peak/1e6)
	l.sh(l.visitor, "curl -fsS -o holiday.zip %s", l.zipAddress(link))
	l.unpack("holiday")
	l.inBrowsers(link, "holiday.zip", "holiday.zip")
	l.atMost("MB of memory", float64(must.Get(daemon.Memory()).Peak)/1e6, 200)
	if got := l.status(strings.Replace(link, "10.9.0.2", l.sender.Addr().String(), 1)); got != "000" {
		l.Errorf("a public address gets status %s", got)
	}
}

func TestLargeFile(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	l.write("large/été.bin", *largeSize)
	l.write("large/日本", 100) // its offset needs zip64
	daemon, peak := l.daemon(l.sender, "sender"), int64(0)
	folder, file := l.share(l.sender, "--web large"), l.share(l.sender, "--web large/été.bin")
	l.Logf("%d MB of memory before any download", must.Get(daemon.Memory()).Peak/1e6)
	l.inBrowsers(file, "été.bin", "large/été.bin")
	resume := func(url, name string) {
		before := l.lanBytes(l.sender)
		for cut := range int64(11) {
			curl := l.start(l.visitor, "curl -fsS --limit-rate %d -C - -o %s %s", *largeSize/12, name, url)
			testbed.Await(l, patience, "progress", func() bool { return l.size(name) > *largeSize*(cut+1)/14 })
			if cut == 5 {
				peak = max(peak, must.Get(daemon.Memory()).Peak)
				daemon.Kill()
				daemon = l.daemon(l.sender, "sender")
			} else {
				curl.Kill()
			}
			if curl.Wait() == nil {
				l.Fatal("the download was not cut")
			}
		}
		l.sh(l.visitor, "curl -fsS -C - -o %s %s", name, url)
		l.atMost("copies sent of "+name+", with ten cuts and a kill", (l.lanBytes(l.sender)-before)/float64(l.size(name)), 1.05)
	}
	resume(file+"f/", "file")
	l.sh(l.visitor, "cmp file large/été.bin; rm file")
	resume(l.zipAddress(folder), "large.zip")
	l.unpack("large")
	l.atMost("MB of memory", float64(max(peak, must.Get(daemon.Memory()).Peak))/1e6, 200)
}

func TestCPU(t *testing.T) {
	l := newLab(t)
	l.write("file", min(*largeSize, 1<<30))
	daemon, seconds := l.daemon(l.sender, "sender"), [2]float64{}
	urls := []string{"http://127.0.0.1:8080/ipfs/" + l.sh(l.sender, "p2pnode --repo sender add -q file"), l.share(l.sender, "--web file") + "f/"}
	const rounds = 5
	for i := range 2 * rounds {
		before := cpuSeconds(daemon)
		l.sh(l.sender, "curl -fsS -o /dev/null %s", urls[i%2])
		seconds[i%2] += (cpuSeconds(daemon) - before) / rounds
	}
	l.atMost(fmt.Sprintf("%.2f s of CPU against the gateway's %.2f s", seconds[1], seconds[0]), seconds[1]/seconds[0], 1.2)
}

// followGuide configures the host and starts Caddy. Only the name differs, and the certificate comes from Caddy's own authority.
func (l lab) followGuide(sender string) {
	guide := strings.NewReplacer("files.example.org", "10.9.0.2", "PEER", sender, "p2pnode config", "p2pnode --repo host config",
		"\tlog {", "\tlocal_certs\n\tskip_install_trust\n\tlog {").Replace(string(must.Get(os.ReadFile(guidePath))))
	l.sh(l.host, "p2pnode --repo host init\n%s", regexp.MustCompile(`(p2pnode --repo host config .*\n)+`).FindString(guide))
	must.Do(os.WriteFile(filepath.Join(l.dir, "Caddyfile"), []byte(regexp.MustCompile("```caddyfile\n([^`]*)").FindStringSubmatch(guide)[1]), 0o600))
	l.start(l.host, "caddy run >caddy.log 2>&1")
	l.sh(l.visitor, "echo cacert = .local/share/caddy/pki/authorities/local/root.crt >.curlrc")
	testbed.Await(l, patience, "proxy", func() bool { return l.status("https://10.9.0.2/") == "502" })
}

func TestHost(t *testing.T) {
	l := newLab(t)
	l.cable(l.host)
	l.home.SetLine(fabric.Line{Up: 20e6})
	sender := l.daemon(l.home, "sender")
	l.followGuide(l.sh(l.home, "p2pnode --repo sender id | head -1"))
	host := l.daemon(l.host, "host")
	via := "--web-via " + l.sh(l.host, "p2pnode --repo host id | grep '%s/tcp' | head -1", l.host.Addr())
	link, slowest := "", 0.0
	for range 20 { // each with a new process and connection
		sender.Stop()
		sender = l.daemon(l.home, "sender")
		l.write("file", 2<<20)
		link = l.share(l.home, via+" file") + "f/"
		began := time.Now()
		curl := l.start(l.visitor, "curl -fsS -o got %s", link)
		testbed.Await(l, patience, "byte", func() bool { return l.size("got") > 0 })
		slowest = max(slowest, time.Since(began).Seconds())
		must.Do(curl.Wait())
		l.sh(l.visitor, "cmp file got; rm got")
	}
	l.atMost("seconds to the first byte of content, the slowest of 20", slowest, 3)
	l.run("archives", func(l lab) {
		for i := range 200 {
			l.write(fmt.Sprint("album/", i), int64(i*i*i/10))
		}
		link, before := l.share(l.home, via+" --preserve-mtime album"), l.home.Traffic().BytesOut
		l.sh(l.visitor, "seq 10 | xargs -P10 -I{} curl -fsS -o {}.zip %s; seq 10 | xargs -I{} cmp 1.zip {}.zip; mv 1.zip album.zip", l.zipAddress(link))
		copies := float64(l.home.Traffic().BytesOut-before) / float64(l.size("album.zip"))
		score.AtMost(1.1).Recorded(1.11, 0.01).Check(l, "copies that the sender uploads", copies) // docs/develop/goals.md has the cause
		l.unpack("album")
	})
	await := func(event, status string) {
		began := time.Now()
		testbed.Await(l, patience, "status "+status, func() bool { return l.status(link) == status })
		l.atMost("seconds from "+event+" to status "+status, time.Since(began).Seconds(), 60)
	}
	host.Kill()
	await("a kill of the host", "502")
	l.daemon(l.host, "host")
	await("its start", "200")
	sender.Kill()
	await("a kill of the sender", "503")
	l.daemon(l.home, "sender")
	await("its start", "200")
	l.sh(l.home, "p2pnode --repo sender shares rm $(p2pnode --repo sender add -q --only-hash file)")
	await("a withdrawal", "404")
	l.run("browsers", func(l lab) { l.tenBrowsers(via) })
}

func (l lab) tenBrowsers(via string) {
	const size = 50 << 20
	l.write("film.bin", size)
	link, before := l.share(l.home, via+" film.bin"), l.home.Traffic().BytesOut
	browsers := []*browser{l.firefox(link)}
	for range 9 {
		browsers = append(browsers, l.chromium(link))
	}
	for _, b := range browsers {
		b.press()
	}
	for _, b := range browsers {
		b.expect("film.bin", "film.bin")
	}
	l.atMost("copies that the sender uploads", float64(l.home.Traffic().BytesOut-before)/size, 1.1)
}
