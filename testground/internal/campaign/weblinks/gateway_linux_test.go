//go:build campaign

package weblinks

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var currentNginx = flag.String("web.nginx", "", "absolute path of an nginx from 1.29.7 on, to test beside the installed one")

const (
	gatewayGuidePath = "../../../../docs/guides/run-a-gateway.md"
	bareNginx        = "server { listen 80; location / { proxy_pass http://127.0.0.1:8080; } }"
	// nginxFrame runs the workers as a stranger to the daemon, and keeps their files in the folder of the configuration.
	nginxFrame = `daemon off; user nobody nogroup; pid nginx.pid; events {}
		http { access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp; %s }`
)

// recipes returns the guide's blocks of code in a language.
func recipes(language string) (blocks []string) {
	guide := string(must.Get(os.ReadFile(gatewayGuidePath)))
	for _, m := range regexp.MustCompile("```"+language+"\n([^`]*)").FindAllStringSubmatch(guide, -1) {
		blocks = append(blocks, m[1])
	}
	return blocks
}

// gatewayLab has a gateway on the lab's host, with a public file, a private one, and an origin to fetch from.
type gatewayLab struct {
	lab
	public, private string // CIDs
}

func TestGatewayBehindProxies(t *testing.T) {
	g := gatewayLab{lab: newLab(t)}
	g.cable(g.host)
	g.sh(g.host, "chmod 711 . ..; p2pnode --repo gateway init; p2pnode --repo gateway config set gateway_hosts files.example.org")
	g.daemon(g.host, "gateway")
	g.daemon(g.sender, "origin")
	g.sh(g.host, "p2pnode --repo gateway peers connect $(p2pnode --repo origin id | grep '%s/tcp' | head -1)", g.sender.Addr())
	g.public = g.sh(g.host, "(echo %%PDF-1.4; head -c 3M /dev/urandom) >public; p2pnode --repo gateway add -q public")
	g.private = g.sh(g.host, "echo salary >pay; p2pnode --repo gateway share pay >/dev/null; p2pnode --repo gateway add -q --only-hash pay")

	g.run("caddy", func(g gatewayLab) {
		g.startProxy("caddy run --adapter caddyfile --config %s/config", "http://"+recipes("caddyfile")[0])
		g.checkAnswers()
		g.checkCosts()
	})

	nginx := recipes("nginx")
	site := nginx[0]
	cached := strings.Replace(nginx[1], "/var/cache/", "", 1) + strings.Replace(site, "location / {", "location / {"+nginx[2], 1)
	for version, program := range map[string]string{"installed": "nginx", "current": *currentNginx} {
		for name, config := range map[string]string{"bare": bareNginx, "site": site, "cache": cached} {
			g.run(version+" nginx, "+name, func(g gatewayLab) {
				if program == "" {
					g.Skip("set NGINX")
				}
				g.Log(g.sh(g.host, "%s -v 2>&1", program))
				g.startProxy(program+" -p %s -e stderr -c config", fmt.Sprintf(nginxFrame, config))
				g.checkAnswers()
				g.checkCosts()
				if config == cached {
					g.want("HIT", "%header{x-cache}", g.public)
					g.want("HIT", "%header{x-cache}", g.public, "-r 5-9")
					g.want("MISS", "%header{x-cache}", g.private)
				}
			})
		}
	}
}

func (g gatewayLab) run(name string, f func(gatewayLab)) {
	g.lab.run(name, func(l lab) { f(gatewayLab{l, g.public, g.private}) })
}

// startProxy runs a command, whose argument is a new folder with the file "config".
func (g gatewayLab) startProxy(command, config string) {
	dir := must.Get(os.MkdirTemp(g.dir, "proxy"))
	must.Do(os.Chmod(dir, 0o711))
	must.Do(os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600))
	g.start(g.host, command, dir)
	testbed.Await(g, patience, "proxy", func() bool { return g.status("http://10.9.0.2/") != "000" })
}

// want has the visitor save a path as "got", and checks what curl writes out for a format.
func (g gatewayLab) want(want, format, path string, flags ...string) {
	g.Helper()
	got := g.sh(g.visitor, "curl -sS -H 'Host: files.example.org' -o got -w '%s' %s 'http://10.9.0.2/ipfs/%s'", format, strings.Join(flags, " "), path)
	if got != want {
		g.Errorf("%s %s: %s is %q, want %q", path, flags, format, got, want)
	}
}

// checkAnswers asks twice, so that a cache answers too.
func (g gatewayLab) checkAnswers() {
	const format = "%{http_code} %{content_type}"
	for range 2 {
		g.want("200 application/vnd.ipld.raw", format, g.public, "-H 'Accept: application/vnd.ipld.raw'")
		g.want("206 application/pdf", format, g.public, "-r 2000000-")
		g.want("200 application/pdf", format, g.public, "-I")
		g.want("200 application/pdf", format, g.public)
		g.sh(g.visitor, "cmp got public")
		g.want("304", "%{http_code}", g.public, `-H 'If-None-Match: "`+g.public+`"'`)
	}
	g.want("504", "%{http_code}", g.private)
}

// checkCosts asks for small parts of a file that only the origin has, and then looks for a leaf that none of them needs.
func (g gatewayLab) checkCosts() {
	g.write("film", 4<<20)
	film := g.sh(g.sender, "p2pnode --repo origin add -q film")
	secondLeaf := g.sh(g.sender, "head -c 2M film | tail -c 1M | p2pnode --repo origin add -q --only-hash -")

	g.want("200", "%{http_code}", film+"?format=car", "-I")
	g.want("200", "%{http_code}", film+"?format=car&entity-bytes=0:99")
	g.want("206", "%{http_code}", film, "-r 4000000-4000099")
	g.want("412", "%{http_code}", secondLeaf, "-H 'Cache-Control: max-stale, only-if-cached'")
}
