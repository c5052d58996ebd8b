package control_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // for TestFarTimes, on a machine without zone files

	"github.com/p2pnode/p2pnode/control"
)

// post adds what is in testdata under name, and returns the last event.
func post(t *testing.T, url, name string) (result struct {
	Type, Cid, Message string
	LeftOut            []string `json:"left_out"`
}) {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	resp, err := http.Post(url+"/api/v1/add", "application/x-tar; charset=binary", f)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &result); err != nil || result.Type != "result" {
		t.Fatalf("%s: %s, %v", name, lines[len(lines)-1], err)
	}
	return result
}

// The archives in testdata are by GNU tar 1.34 (with a label, a hard link, a sparse file, a pipe,
// and a file that was added a second time), the same in the format of POSIX, and by git archive.
func TestAddForeignTars(t *testing.T) {
	server := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer server.Close()
	defer http.DefaultClient.CloseIdleConnections()
	sparse := strings.Repeat("\x00", 199997) + "end"
	site := map[string]string{"site/a": "hello\n", "site/changed": "last\n", "site/sparse": sparse, "site/sub/same": "hello\n"}
	for name, want := range map[string]map[string]string{"gnu.tar.gz": site, "pax.tar.gz": site, "git.tar.gz": {"a": "hello\n"}} {
		root := post(t, server.URL, name)
		if len(want) > 1 != slices.Equal(root.LeftOut, []string{"site/pipe"}) {
			t.Errorf("%s: left out %q", name, root.LeftOut)
		}
		resp, err := http.Get(server.URL + "/api/v1/get?ref=" + root.Cid)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		got := map[string]string{}
		tree := tar.NewReader(resp.Body)
		for {
			h, err := tree.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(tree)
			if err != nil {
				t.Fatal(err)
			}
			if h.Typeflag == tar.TypeReg {
				got[h.Name] = string(text)
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %.200q", name, got)
		}
	}
}

// What get answers with, tar can extract: a file too.
func TestTarExtracts(t *testing.T) {
	if _, err := exec.LookPath("tar"); err != nil {
		t.Skip(err)
	}
	server := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer server.Close()
	defer http.DefaultClient.CloseIdleConnections()
	root := post(t, server.URL, "gnu.tar.gz").Cid
	resp, err := http.Post(server.URL+"/api/v1/add", "", strings.NewReader("hello\n"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(io.Discard, resp.Body) // the header arrives before the add has finished
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		t.Fatal(err)
	}
	for ref, want := range map[string]string{root: "site/sub/same", root + "/site/sub/same": "same", hello: hello} {
		resp, err := http.Get(server.URL + "/api/v1/get?usual-modes=true&ref=" + ref)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		dir := t.TempDir()
		untar := exec.Command("tar", "-xf", "-")
		untar.Dir, untar.Stdin = dir, resp.Body
		if out, err := untar.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", ref, err, out)
			continue
		}
		path := filepath.Join(dir, filepath.FromSlash(want))
		text, err := os.ReadFile(path)
		info, statErr := os.Stat(path)
		if err := errors.Join(err, statErr); err != nil || string(text) != "hello\n" || info.Mode().Perm()&0o400 == 0 {
			t.Errorf("%s: %q, %v, %v", ref, text, info, err)
		}
	}
}

// A form would be kept with all that is around the file in it.
func TestAddRefusesForms(t *testing.T) {
	server := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer server.Close()
	defer http.DefaultClient.CloseIdleConnections()
	resp, err := http.Post(server.URL+"/api/v1/add", "multipart/form-data; boundary=x", strings.NewReader("--x\r\n\r\nhello\r\n--x--\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusBadRequest {
		t.Errorf("status %d", resp.StatusCode)
	}
}

// A file of the year 12024 is added with the last time that there is a place for, east of Greenwich too.
func TestFarTimes(t *testing.T) {
	// The zone is a process's: setting time.Local here would race with every reader of the clock.
	if zone := "Pacific/Kiritimati"; os.Getenv("TZ") != zone {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFarTimes$")
		cmd.Env = append(os.Environ(), "TZ="+zone)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	c := newClient(t)
	late := time.Date(12024, 1, 1, 0, 0, 0, 0, time.UTC)
	var items []control.Item
	root, err := c.AddTree(t.Context(), func(w *tar.Writer) error {
		return errors.Join(w.WriteHeader(&tar.Header{Name: "sub", Typeflag: tar.TypeDir, ModTime: late, Format: tar.FormatPAX}),
			w.WriteHeader(&tar.Header{Name: "sub/a", Typeflag: tar.TypeReg, ModTime: late, Format: tar.FormatPAX}))
	}, control.AddOptions{}, func(it control.Item) { items = append(items, it) })
	if err != nil {
		t.Fatal(err)
	}
	for it, err := range c.List(t.Context(), control.Ref{Ref: root.Cid + "/sub"}) {
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, it)
	}
	if len(items) != 3 {
		t.Fatalf("items: %v", items)
	}
	for _, it := range items {
		if it.ModTime.UTC().Year() != 9999 {
			t.Errorf("%s: %v", it.Name, it.ModTime)
		}
	}
}

// The checksum of gzip comes after the end of the tar, and must be checked all the same.
func TestAddDamagedGzip(t *testing.T) {
	server := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer server.Close()
	data, err := os.ReadFile("testdata/git.tar.gz")
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)-5]++
	resp, err := server.Client().Post(server.URL+"/api/v1/add", "application/x-tar", bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), gzip.ErrChecksum.Error()) {
		t.Errorf("got %s, %v", text, err)
	}
}
