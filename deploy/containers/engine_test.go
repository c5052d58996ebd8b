//go:build campaign

// These tests run deploy/compose.yaml on a real Docker engine: go run ./testground campaign containers.
package containers

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	peers  = flag.Int("containers.peers", 20, "replaces the manual's 20 peers on a slow machine; at least 5")
	engine = flag.Bool("containers.engine", false, "use this machine's Docker engine, after ./images make")
)

const (
	ours = "--filter label=com.docker.compose.project=p2pnode"
	// waitMax allows for two processors that run 30 daemons.
	waitMax = 5 * time.Minute
)

// lab is a clone of the current commit, and the deployment that runs from it.
type lab struct {
	t   *testing.T
	dir string
}

// override uses local images, and leaves neither builds nor containers a route or a name server outside.
func override() string {
	text := "networks: {lab: {internal: true}}\nservices:\n"
	for name := range strings.FieldsSeq("bootstrap-0 bootstrap-1 bootstrap-2 peer gateway store-0 store-1 store-2") {
		text += "  " + name + ": {dns: [127.0.0.1], build: {context: .., network: none, args: [BUILDER=p2pnode-test:builder]}}\n"
	}
	for i := range 3 {
		text += fmt.Sprintf("  member-%d: {image: 'p2pnode-test:cluster'}\n", i)
	}
	return text
}

func newLab(t *testing.T) lab {
	if !*engine {
		t.Skip("needs a Docker engine: go run ./testground campaign containers")
	}
	l := lab{t, t.TempDir()}
	if found := l.sh("docker ps -aq %s; docker volume ls -q %[1]s; docker images -q p2pnode:dev; env | grep ^COMPOSE_ || true", ours); found != "" {
		t.Fatalf("this test would destroy a deployment; remove its containers, volumes, image and variables first:\n%s", found)
	}
	lab{t, "../.."}.sh("git clone -q . %q", l.dir)
	if err := os.WriteFile(filepath.Join(l.dir, "deploy/compose.override.yaml"), []byte(override()), 0o644); err != nil {
		t.Fatal(err)
	}
	var events bytes.Buffer
	watch := exec.CommandContext(t.Context(), "docker", append(strings.Fields("events --filter event=oom --filter event=die "+ours),
		"--format", "{{.Actor.Attributes.name}} {{.Action}} {{.Actor.Attributes.exitCode}}")...)
	watch.Stdout = &events
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		watch.Wait()
		for event := range strings.Lines(events.String()) {
			if !strings.HasSuffix(event, " die 0\n") && !strings.HasSuffix(event, " die 137\n") { // 137 is docker kill
				t.Errorf("a container has crashed or run out of memory: %s", event)
			}
		}
		if t.Failed() {
			t.Log(l.try("docker ps -aq %s | xargs -rtn1 docker logs --tail 10 2>&1", ours))
		}
		volumes := l.sh("docker ps -aq %s | xargs -r docker inspect -f '{{range .Mounts}}{{.Name}} {{end}}'", ours)
		l.sh("deploy/compose --profile peers --profile cluster down --volumes; docker network prune -f %s; docker rmi -f p2pnode:dev", ours)
		l.sh("xargs -r docker volume rm -f <<<'%s'", volumes) // Compose 1.29 leaves those of recreated peers
	})
	return l
}

// try runs a shell command in the clone, and returns its standard output.
func (l lab) try(format string, args ...any) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*waitMax) // cleanups run after the test's context
	defer cancel()
	var stderr bytes.Buffer
	line := fmt.Sprintf(format, args...)
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", line)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = l.dir, &stderr, time.Minute
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", line, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// sh is try for a command that must succeed.
func (l lab) sh(format string, args ...any) string {
	l.t.Helper()
	out, err := l.try(format, args...)
	if err != nil {
		l.t.Fatal(err)
	}
	return out
}

// until repeats a command until it succeeds.
func (l lab) until(format string, args ...any) string {
	l.t.Helper()
	var out string
	testbed.Retry(l.t, waitMax, "a command", func() (err error) {
		out, err = l.try(format, args...)
		return err
	})
	return out
}

// names lists the running containers whose names match a pattern. A recreated container keeps its name.
func (l lab) names(pattern string) []string {
	return strings.Fields(l.sh("docker ps %s --filter 'name=%s' --format '{{.Names}}' | sort -V", ours, pattern))
}

func (l lab) daemons() []string { return l.names("bootstrap|peer|gateway|store") }

func (l lab) awaitConnected() {
	l.t.Helper()
	l.onEach(l.daemons(), "status -q --min-peers 1")
}

// onEach runs a command in several containers at once until it succeeds in all, and returns the sorted output.
func (l lab) onEach(names []string, command string) string {
	l.t.Helper()
	return l.until("printf '%%s\\n' %s | xargs -P0 -I@ bash -o pipefail -c 'docker exec @ p2pnode %s' | sort", strings.Join(names, " "), command)
}

// manual returns the lines of the block of commands in docs/operate/deploy.md that contains a phrase.
func (l lab) manual(phrase string) []string {
	for i, block := range strings.Split(l.sh("cat docs/operate/deploy.md"), "```") {
		if i%2 == 1 && strings.Contains(block, phrase) {
			return strings.Split(strings.TrimSpace(strings.ReplaceAll(block, "20", strconv.Itoa(*peers))), "\n")
		}
	}
	l.t.Fatalf("docs/operate/deploy.md has no commands with %q", phrase)
	return nil
}

func (l lab) follow(lines ...string) {
	l.t.Helper()
	for _, line := range lines {
		l.t.Logf("$ %s\n%s", line, l.sh("{ %s; } | tail -20", line))
	}
}
