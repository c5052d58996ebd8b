//go:build !windows

package cli

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var keeperAttachmentSize = flag.Int("keeper.size", 2e6, "bytes of the attachment in TestMembersConvergeThroughAKeeper")

// loopbackShell returns a shell whose daemons know no peer but those that they are told of.
func loopbackShell(t *testing.T) *shell {
	return newShell(t, map[string]string{
		"PATH": os.Getenv("PATH"), "GORACE": "atexit_sleep_ms=0", "P2PNODE_MDNS": "false", "P2PNODE_NETWORK": "keepers",
		"P2PNODE_LISTEN": "/ip4/127.0.0.1/tcp/0", "P2PNODE_GATEWAY": "off",
	})
}

func unusedPort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// visit runs steps while the daemon of a repo is online.
func (sh *shell) visit(repo string, steps ...string) {
	sh.t.Helper()
	sh.vars["P2PNODE_REPO"] = filepath.Join(sh.dir, repo)
	exited := sh.startDaemon("p2pnode daemon")
	sh.run(append(steps, "p2pnode stop")...)
	<-exited
}

// startKeeper starts the keeper's daemon, and returns a function that kills it.
func (sh *shell) startKeeper(port string) (kill func()) {
	sh.t.Helper()
	cmd := sh.command(sh.t.Context(), `exec p2pnode --repo keeper daemon --keep-for "$ANN" --log-level debug --listen /ip4/127.0.0.1/tcp/`+port+` 2>> keeper/log`)
	if err := cmd.Start(); err != nil {
		sh.t.Fatal(err)
	}
	kill = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() } // both fail if it was killed before
	sh.t.Cleanup(kill)
	sh.run(`until p2pnode --repo keeper peers ls; do sleep 0.05; done`, `KEEPER=p2pnode --repo keeper id | sed -n 2p`)
	return kill
}

// Ann and Bob are never online together, and the keeper is killed after each acknowledgement.
func TestMembersConvergeThroughAKeeper(t *testing.T) {
	testbed.Long(t)
	const marker = "xylophone-marker"
	sh, port := loopbackShell(t), unusedPort(t)
	sh.run(`p2pnode init --repo ann; p2pnode init --repo bob; p2pnode init --repo keeper`, `ANN=p2pnode --repo ann id`,
		`CARD=p2pnode --repo bob card`, fmt.Sprintf(`head -c %d < <(yes %s) > film`, *keeperAttachmentSize, marker))
	began, kill := time.Now(), sh.startKeeper(port)
	sh.visit("ann", `p2pnode doc create --private `+marker, `p2pnode doc keeper add `+marker+` KEEPER`,
		`p2pnode doc set `+marker+` /`+marker+` `+marker, `p2pnode doc attach `+marker+` /film film --name `+marker,
		`TICKET=p2pnode doc invite `+marker+` CARD --role write`, `p2pnode doc keeper wait `+marker)
	kill()
	t.Logf("the keeper has %d bytes after %v", *keeperAttachmentSize, time.Since(began))
	kill = sh.startKeeper(port)
	sh.visit("bob", `p2pnode doc open TICKET --name team`, `p2pnode doc cat team /film | cmp - film`,
		`p2pnode doc set team /bob `+marker, `p2pnode doc keeper wait team`, `BOB_SEES=p2pnode doc get team`)
	kill()
	kill = sh.startKeeper(port)
	sh.visit("ann", `until p2pnode doc get `+marker+` /bob; do sleep 0.05; done`, `ANN_SEES=p2pnode doc get `+marker)
	t.Logf("converged after %v", time.Since(began))
	if ann, bob := sh.vars["ANN_SEES"], sh.vars["BOB_SEES"]; ann != bob {
		t.Errorf("Ann sees %s, Bob %s", ann, bob)
	}
	kill()

	stored := 0
	err := filepath.WalkDir(filepath.Join(sh.dir, "keeper"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if stored += len(data); bytes.Contains(data, []byte(marker)) {
			t.Errorf("%s holds plaintext", path)
		}
		return err
	})
	if err != nil || stored < *keeperAttachmentSize {
		t.Errorf("searched %d bytes: %v", stored, err)
	}
}

// TestKeeperGuide runs the commands of the guide as they are written, but for the keeper's port.
func TestKeeperGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../../docs/guides/run-a-keeper.md")
	if err != nil {
		t.Fatal(err)
	}
	sh := loopbackShell(t)
	text := strings.NewReplacer("4199", unusedPort(t), `"$TICKET"`, "TICKET").Replace(string(guide))
	var output string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1) {
		for line := range strings.SplitSeq(strings.TrimSpace(block[1]), "\n") {
			if value, ok := strings.CutPrefix(line, "TICKET="); ok {
				sh.run("TICKET=echo " + value)
			} else if strings.Contains(line, " daemon ") {
				sh.startDaemon(line)
			} else {
				sh.run("OUTPUT=" + line)
				output += sh.vars["OUTPUT"] + "\n"
			}
		}
	}
	if !regexp.MustCompile(`Day one\nbafy\S+ 12D3\S+ [\d.]+ KiB\n`).MatchString(output) {
		t.Errorf("the commands printed:\n%s", output)
	}
}
