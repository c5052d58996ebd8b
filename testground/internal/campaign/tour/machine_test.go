//go:build campaign

package tour

import (
	"bytes"
	"crypto/sha256"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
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

// A machine keeps its repo in its working folder. Paths are relative, so they suit every system.
type machine struct{ process.Machine }

func newMachine(t *testing.T, program ...string) machine {
	env := func(dir string) []string {
		env := []string{
			"P2PNODE_REPO=repo", "P2PNODE_NETWORK=tour", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=127.0.0.1:0",
			"P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0,/ip4/127.0.0.1/udp/0/quic-v1",
		}
		if strings.HasSuffix(program[len(program)-1], ".exe") { // wine.sh keeps its own files in the cache
			return env
		}
		return append(env, "XDG_CACHE_HOME="+filepath.Join(dir, "cache"))
	}
	return machine{process.Machine{T: t, Program: program, Dir: t.TempDir(), Env: env, Patience: stepMax}}
}

// expect runs a command whose output must contain want.
func (m machine) expect(want string, args ...string) {
	m.Helper()
	if got := m.Do(args...); !strings.Contains(got, want) {
		m.Fatalf("%v prints %q, want %q", args, got, want)
	}
}

// start returns a running command once it has printed a match of expr.
func (m machine) start(expr string, args ...string) *process.Process {
	m.Helper()
	p := m.Start(args...)
	m.Await(p, expr)
	return p
}

// sums returns the checksums of the files below a folder.
func (m machine) sums(folder string) map[string][sha256.Size]byte {
	m.Helper()
	sums, files := make(map[string][sha256.Size]byte), os.DirFS(filepath.Join(m.Dir, folder))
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
