//go:build campaign

package lossy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	fileSize = 8 << 20
	tcp      = "/ip4/%s/tcp/4001"
	quic     = "/ip4/%s/udp/4001/quic-v1"
	spread   = "over [2-6] connections without BBR"
)

type trial struct {
	name        string
	dial        string
	bbr         bool
	senderDials bool
	policed     bool     // a policer causes all loss
	setting     []string // of the sender
	finding     string   // of its doctor, as a regexp; "" for none
	timeMin     time.Duration
}

func TestLossyLink(t *testing.T) {
	testbed.Long(t)
	binary, err := process.Build(t.Context(), t.TempDir())
	must.Succeed(t, err)
	for _, c := range []trial{
		{name: "TCP with BBR joins QUIC", dial: quic, bbr: true, finding: "over TCP with BBR"},
		{name: "several QUIC connections", dial: quic, senderDials: true, finding: spread},
		{name: "several TCP connections", dial: tcp, finding: spread},
		{name: "the limit covers all", dial: quic, setting: []string{"limit_up", "8mbit"}, finding: spread, timeMin: 8 * time.Second},
		{name: "a policer ends BBR", dial: tcp, bbr: true, policed: true, finding: "points to a policer"},
		{name: "turned off", dial: quic, setting: []string{"multipath", "false"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t, binary)
		})
	}
}

func (c trial) run(t *testing.T, binary string) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	hosts := c.openLink(t)
	sender, receiver := start(ctx, t, binary, hosts[0], c.setting), start(ctx, t, binary, hosts[1], nil)
	dialler, listener, at := receiver, sender, hosts[0]
	if c.senderDials {
		dialler, listener, at = sender, receiver, hosts[1]
	}
	must.Succeed(t, dialler.Connect(ctx, fmt.Sprintf(c.dial+"/p2p/%s", at.Addr(), filepath.Base(listener.Addr()))))

	content, path := make([]byte, fileSize), filepath.Join(t.TempDir(), "film")
	rand.Read(content)
	must.Succeed(t, os.WriteFile(path, content, 0o600))
	cid, err := sender.Command(ctx, "add", "-q", path)
	must.Succeed(t, err)
	began := time.Now()
	var got, findings strings.Builder
	must.Succeed(t, receiver.CommandTo(ctx, &got, "cat", strings.TrimSpace(cid)))
	took := time.Since(began)
	t.Log(took)
	if got.String() != string(content) || took < c.timeMin {
		t.Errorf("got %d bytes in %s, want the file in at least %s", got.Len(), took, c.timeMin)
	}

	_ = sender.CommandTo(ctx, &findings, "doctor", "--json") // it may also find fault with so small a network
	finding := regexp.MustCompile(`the path to \w+ loses[^"]*`).FindString(findings.String())
	if (finding == "") != (c.finding == "") || !regexp.MustCompile(c.finding).MatchString(finding) || findings.Len() == 0 {
		t.Errorf("want the finding %q in\n%s", c.finding, &findings)
	}
}

func (c trial) openLink(t *testing.T) []*netns.Host {
	if c.bbr && !connstats.BBRAllowed() {
		t.Skip("this kernel has no BBR")
	}
	o := netns.Options{Hosts: 2, Parallel: true, Latency: func(_, _ int) time.Duration { return 15 * time.Millisecond }}
	line := fabric.Line{Up: 100e6, Down: 100e6, Loss: 0.01}
	if c.policed {
		line = fabric.Line{Up: 5e6, Bucket: 50e3}
	}

	lab, err := netns.Open(o)
	if _, none := errors.AsType[*netns.UnavailableError](err); none {
		t.Skip(err)
	}
	must.Succeed(t, err)
	t.Cleanup(func() { lab.Close() })
	hosts := lab.Hosts()
	hosts[0].SetLine(line)
	must.Succeed(t, hosts[0].UseCubic(hosts[1].Addr(), !c.bbr))
	return hosts
}

func start(ctx context.Context, t *testing.T, binary string, h *netns.Host, setting []string) *process.P2PNode {
	n := &process.P2PNode{
		Binary: binary, Repo: filepath.Join(t.TempDir(), "repo"), On: h.Do, Tied: true,
		Listen: fmt.Sprintf(tcp, h.Addr()), Args: []string{"--listen", fmt.Sprintf(quic, h.Addr())},
	}
	if setting != nil {
		_, err := n.Command(ctx, "config", "set", setting[0], setting[1])
		must.Succeed(t, err)
	}
	must.Succeed(t, n.Start(ctx))
	t.Cleanup(func() { n.Kill() })
	return n
}
