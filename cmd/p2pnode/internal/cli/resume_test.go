package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// halfRepo is a repo in which a get of a folder with the files "a" and "b" fails, until complete is called.
type halfRepo struct {
	t    *testing.T
	root string
}

func newHalfRepo(t *testing.T) halfRepo {
	t.Setenv(env.RepoVar, t.TempDir())
	t.Chdir(t.TempDir())
	leaf, err := block.New([]byte("theirs"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	other, err := block.New([]byte("other"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	folder := directory(t, leaf, "a", "b")
	archiveCAR(t, "half.car", other, folder)
	r := halfRepo{t, folder.Cid().String()}
	r.exits(0, "car", "import", "half.car")
	return r
}

func (r halfRepo) complete() {
	name := filepath.Join(r.t.TempDir(), "leaf")
	r.write(name, "theirs")
	r.exits(0, "add", name)
}

func (r halfRepo) exits(want int, args ...string) string {
	r.t.Helper()
	code, _, stderr := program(args...)
	if code != want {
		r.t.Fatalf("%s: exit %d, want %d: %s", args, code, want, stderr)
	}
	return stderr
}

func (r halfRepo) write(name, text string) {
	r.t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r halfRepo) holds(dir, a, b string) {
	r.t.Helper()
	for name, want := range map[string]string{"a": a, "b": b} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			r.t.Errorf("%s/%s is %q, want %q; %v", dir, name, got, want, err)
		}
	}
}

// A resumed get --replace replaces what its first run would have replaced, and no file that changed since.
func TestResumedGetKeepsNewerFiles(t *testing.T) {
	r := newHalfRepo(t)
	r.write("out/a", "old version")
	r.exits(5, "get", "--replace", r.root, "-o", "out")
	r.complete()
	r.write("out/b", "mine")
	for range 2 {
		if stderr := r.exits(3, "get", "--replace", r.root, "-o", "out"); !strings.Contains(stderr, "left out b:") {
			t.Errorf("b is not named: %s", stderr)
		}
		r.holds("out", "theirs", "mine")
	}
	if err := os.Remove("out/b"); err != nil {
		t.Fatal(err)
	}
	r.exits(0, "get", "--replace", r.root, "-o", "out")
	r.write("out/b", "mine") // the get is complete, so the next is a first run
	r.exits(0, "get", "--replace", r.root, "-o", "out")
	r.holds("out", "theirs", "theirs")
}

func TestGetResumedInAnotherFolder(t *testing.T) {
	r := newHalfRepo(t)
	r.write(filepath.Join("other", r.root, "a"), "mine")
	r.exits(5, "get", r.root)
	r.complete()
	t.Chdir("other")
	r.exits(0, "get", r.root)
	r.holds(r.root, "theirs", "theirs")
	r.movedAside(r.root, "mine")
}

// movedAside checks the text that the file "a" had before a get.
func (r halfRepo) movedAside(dir, want string) {
	r.t.Helper()
	if got, err := os.ReadFile(filepath.Join(dir, "a.p2pnode-old")); string(got) != want {
		r.t.Errorf("%s/a.p2pnode-old is %q, want %q; %v", dir, got, want, err)
	}
}

// The name in a ticket leads only into the folder that the first run made.
func TestResumedTicketStaysInItsFolder(t *testing.T) {
	r := newHalfRepo(t)
	get := func(want int) {
		t.Helper()
		var stderr strings.Builder
		code := env.Run(nil, nil, io.Discard, &stderr, func(ctx context.Context, a *env.Env) error {
			return a.With(ctx, func(b *env.Backend) error {
				repo := os.Getenv(env.RepoVar)
				o := extract.Options{Record: extract.Record{Ref: r.root, Began: a.Started}, Name: "photos"}
				done, err := download.Receive(ctx, download.Request{Options: o, Client: b.Client, Out: "photos", Foreign: true,
					UserRepo: repo, Repo: repo, Note: a.Note, StartMeter: func() download.Progress { return a.StartMeter("get").For(b) }})
				if err == nil && len(done.Kept) > 0 {
					err = env.ErrLeftOut
				}
				return err
			})
		})
		if code != want {
			t.Fatalf("exit %d, want %d: %s", code, want, &stderr)
		}
	}
	r.write("other/photos/a", "mine")
	get(5)
	r.complete()
	t.Chdir("other")
	get(2)
	r.holds("photos", "mine", "")
	t.Chdir("..")
	r.write("photos/a", "edited")
	get(0)
	r.holds("photos", "theirs", "theirs")
	r.movedAside("photos", "edited")
}
