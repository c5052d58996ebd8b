package tour

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

// stepMax bounds one command. An emulator on a busy machine is slow.
const stepMax = 3 * time.Minute

// A machine is a program with a working folder, which holds its repo. Paths are relative, so they suit every system.
type machine struct {
	*testing.T
	program []string
	dir     string
}

func (m machine) command(args []string) process.Command {
	env := []string{
		"P2PNODE_REPO=repo", "P2PNODE_NETWORK=tour", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=127.0.0.1:0",
		"P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0,/ip4/127.0.0.1/udp/0/quic-v1",
	}
	if !strings.HasSuffix(m.program[len(m.program)-1], ".exe") { // wine.sh keeps its own files there
		env = append(env, "XDG_CACHE_HOME="+filepath.Join(m.dir, "cache"))
	}
	return process.Command{Path: m.program[0], Args: slices.Concat(m.program[1:], args), Dir: m.dir, Env: env}
}

func (m machine) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(m.Context(), stepMax)
	defer cancel()
	out, err := process.Run(ctx, m.command(args))
	return strings.TrimSpace(out), err
}

func (m machine) run(args ...string) string {
	m.Helper()
	out, err := m.try(args...)
	must.Succeed(m, err)
	return out
}

// expect runs a command whose output must contain want.
func (m machine) expect(want string, args ...string) {
	m.Helper()
	if got := m.run(args...); !strings.Contains(got, want) {
		m.Fatalf("%v prints %q, want %q", args, got, want)
	}
}

// start returns a running command once it has printed a match of expr.
func (m machine) start(expr string, args ...string) *process.Process {
	m.Helper()
	p, err := process.Start(m.Context(), m.command(args))
	must.Succeed(m, err)
	m.Cleanup(p.Kill)
	m.await(p, expr)
	return p
}

func (m machine) daemon() *process.Process { return m.start("^ready$", "daemon") }

// await returns the first match of expr in the output of p.
func (m machine) await(p *process.Process, expr string) string {
	m.Helper()
	ctx, cancel := context.WithTimeout(m.Context(), stepMax)
	defer cancel()
	re := regexp.MustCompile(expr)
	line, err := p.Await(ctx, re.MatchString)
	must.Succeed(m, err)
	return re.FindString(line)
}

func (m machine) write(name, content string) {
	m.Helper()
	must.Succeed(m, os.MkdirAll(filepath.Dir(filepath.Join(m.dir, name)), 0o777))
	must.Succeed(m, os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o666))
}

// sums returns the checksums of the files below a folder.
func (m machine) sums(folder string) map[string][sha256.Size]byte {
	m.Helper()
	sums, files := make(map[string][sha256.Size]byte), os.DirFS(filepath.Join(m.dir, folder))
	must.Succeed(m, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if name == mirror.StateName {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		sums[name] = sha256.Sum256(data)
		return err
	}))
	return sums
}

// expectCopy compares a folder with the album of a machine.
func (m machine) expectCopy(folder string, of machine) {
	m.Helper()
	if got, want := m.sums(folder), of.sums("album"); !maps.Equal(got, want) {
		m.Fatalf("%s differs: it has %v, want %v", folder, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

func (m machine) expectStyleSheet(url string) {
	m.Helper()
	r, err := (&http.Client{Timeout: stepMax}).Get(url)
	must.Succeed(m, err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	must.Succeed(m, err)
	if kind := r.Header.Get("Content-Type"); !strings.HasPrefix(kind, "text/css") || !bytes.Contains(body, []byte("{")) {
		m.Fatalf("%s: %s, %s, %.100q", url, r.Status, kind, body)
	}
}
