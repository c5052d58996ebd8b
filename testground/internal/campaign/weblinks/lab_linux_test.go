//go:build campaign

package weblinks

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

var (
	binary      = flag.String("web.binary", "", "absolute path of the p2pnode to test; without it the tests are skipped")
	largeSize   = flag.Int64("web.size", 5<<30, "bytes of the large file; the disk needs four times that")
	photos      = flag.Int("web.photos", 1000, "number of photos")
	screenshots = flag.String("web.screenshots", "", "folder for screenshots")
)

const (
	photoSize = 5_000_000 // bytes
	guidePath = "../../../../docs/guides/send-to-a-browser.md"
)

// patience bounds every wait.
const patience = 10 * time.Minute

// lab has three machines with public addresses, and one behind a symmetric NAT. All share the folder dir.
type lab struct {
	*testing.T
	dir                         string
	sender, visitor, host, home *netns.Host
}

func newLab(t *testing.T) lab {
	if *binary == "" {
		t.Skip("go run ./testground campaign web runs it")
	}
	dir := t.TempDir()
	net := must.Get(netns.Open(netns.Options{Hosts: 4, Parallel: true, Latency: func(_, _ int) time.Duration { return 20 * time.Millisecond },
		Routers: func(i int) []nat.Options { return map[int][]nat.Options{3: {{Symmetric: true}}}[i] }}))
	t.Cleanup(func() { net.Close() })
	h := net.Hosts()
	return lab{t, dir, h[0], h[1], h[2], h[3]}
}

func (l lab) run(name string, f func(lab)) {
	l.Run(name, func(t *testing.T) { l.T = t; f(l) })
}

// cable joins a machine and the visitor by a private network at the kernel's speed. The machine is 10.9.0.2.
func (l lab) cable(h *netns.Host) {
	thread := 0
	l.visitor.Do(func() error { thread = syscall.Gettid(); return nil })
	l.sh(h, "ip link add lan type veth peer name lan netns %d && ip addr add 10.9.0.2/24 dev lan && ip link set lan up", thread)
	l.sh(l.visitor, "ip addr add 10.9.0.3/24 dev lan && ip link set lan up")
}

// lanBytes returns how much a machine has sent on that network.
func (l lab) lanBytes(h *netns.Host) float64 {
	return number(l.sh(h, `awk '/lan:/ { print $10 }' /proc/net/dev`))
}

// shell returns a machine whose commands are scripts.
func (l lab) shell(h *netns.Host) process.Machine {
	return process.Machine{T: l.T, Dir: l.dir, On: h.Do, Patience: patience, Program: []string{
		"env", "-i", "HOME=" + l.dir, "LC_ALL=C.UTF-8", "PATH=" + filepath.Dir(*binary) + ":" + os.Getenv("PATH"), "sh", "-ec",
	}}
}

func (l lab) command(h *netns.Host, format string, args ...any) process.Command {
	return l.shell(h).Command(fmt.Sprintf(format, args...))
}

func (l lab) sh(h *netns.Host, format string, args ...any) string {
	l.Helper()
	return l.shell(h).Do(fmt.Sprintf(format, args...))
}

func (l lab) start(h *netns.Host, format string, args ...any) *process.Process {
	p := must.Get(process.Start(context.WithoutCancel(l.Context()), l.command(h, "exec "+format, args...)))
	l.Cleanup(func() { p.Stop() })
	return p
}

// daemon writes its log to REPO.log.
func (l lab) daemon(h *netns.Host, repo string) *process.Process {
	starts := func() int {
		log, _ := os.ReadFile(filepath.Join(l.dir, repo+".log"))
		return strings.Count(string(log), "\nready\n")
	}
	before, p := starts(), l.start(h, "p2pnode --repo %s daemon --no-mdns --log-level debug >>%[1]s.log 2>&1", repo)
	testbed.Await(l, patience, "daemon", func() bool { return starts() > before })
	return p
}

var linkPattern = regexp.MustCompile(`https?://[\d.:]+/[sr]/([a-z2-7]{26})/`)

// share returns a link, and checks in the end that no log has its key.
func (l lab) share(h *netns.Host, args string) string {
	m := linkPattern.FindStringSubmatch(l.sh(h, "p2pnode --repo sender share %s 2>&1", args))
	l.Cleanup(func() {
		for _, log := range must.Get(filepath.Glob(filepath.Join(l.dir, "*.log"))) {
			if strings.Contains(strings.ToLower(string(must.Get(os.ReadFile(log)))), m[1]) {
				l.Errorf("%s has a key", log)
			}
		}
	})
	return m[0]
}

func (l lab) status(url string) string {
	return l.sh(l.visitor, "curl -s -o /dev/null -w '%%{http_code}' %s || true", url)
}

func (l lab) write(name string, size int64) {
	path := filepath.Join(l.dir, name)
	must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
	f := must.Get(os.Create(path))
	must.Get(io.CopyN(f, rand.Reader, size))
	must.Do(f.Close())
}

func (l lab) size(name string) int64 {
	info, err := os.Stat(filepath.Join(l.dir, name))
	if err != nil {
		return 0
	}
	return info.Size()
}

func (l lab) atMost(what string, got, limit float64) {
	l.Helper()
	score.AtMost(limit).Check(l, what, got)
}

func number(text string) float64 { return must.Get(strconv.ParseFloat(text, 64)) }

func cpuSeconds(p *process.Process) float64 { return must.Get(process.CPUTime(p.Pid())).Seconds() }
