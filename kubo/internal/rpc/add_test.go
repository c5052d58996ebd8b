package rpc

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

const (
	helloCid = "QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o"
	hello    = "hello world\n"
	asFolder = "application/x-directory"
)

func noise(seed byte, size int) string {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return string(data)
}

// added returns the last CID of an add.
func (f *fixture) added(query string, parts ...sent) string {
	f.t.Helper()
	events := objects[addEvent](f, "add?"+query, parts...)
	return events[len(events)-1].Hash
}

func TestAddNamesItsResultsAsKuboDoes(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		query string
		parts []sent
		names []string
		pins  int
	}{
		{"", []sent{{data: hello}}, []string{helloCid}, 1},
		{"w", []sent{{data: hello}}, []string{helloCid, ""}, 1},
		{"", []sent{{name: "d/e/a b+c"}, {name: "x", data: "x"}}, []string{"d/e/a b+c", "d/e", "d", "x"}, 2},
		{"w=True", []sent{{name: "d/z"}, {name: "a"}, {name: "d/a"}, {name: "e", kind: asFolder}}, []string{"d/z", "a", "d/a", "d", "e", ""}, 1},
		{"empty-dirs=false", []sent{{name: "d/e", kind: asFolder}, {name: "d/f", kind: asFolder}, {name: "d/f/g"}}, []string{"d/f/g", "d/f", "d"}, 1},
		{"", []sent{{name: "../../up", data: "up"}, {name: "same", data: "up"}}, []string{"up", "same"}, 1},
		{"only-hash", []sent{{name: "n", data: "n"}}, []string{"n"}, 0},
		{"pin=false", []sent{{name: "u", data: "u"}}, []string{"u"}, 0},
	} {
		var names []string
		before := f.node.Stats().Pins
		for _, e := range objects[addEvent](f, "add?"+c.query, c.parts...) {
			names = append(names, e.Name)
		}
		if pins := f.node.Stats().Pins - before; !slices.Equal(names, c.names) || pins != c.pins {
			t.Errorf("add?%s: names %q and %d pins, want %q and %d", c.query, names, pins, c.names, c.pins)
		}
	}
	if got := f.must("pin/verify"); got != "" {
		t.Errorf("pin/verify: %s", got)
	}
}

func TestAddRefusesWhatWouldGiveAnotherCid(t *testing.T) {
	f := newFixture(t)
	for query, words := range map[string]string{
		"trickle": "does not support", "inline=true": "does not support", "nocopy": "does not support",
		"chunker=buzhash": "does not support", "max-directory-links=5": "does not support",
		"chunker=size-0": "between 1 and", "chunker=size-9999999999999999999": "between 1 and", "cid-version=2": "unknown CID version",
		"hash=md5": "not allowed", "hash=blake3&cid-version=0": "only supports sha2-256", "max-file-links=1": "between 2 and",
		"raw-leaves&mode=420": "can't be used", "pin=false&pin-name=a": "requires pin", "pin&pin=false": "2 times",
		"pin-name=" + strings.Repeat("n", 256): "max 255",
	} {
		f.fails(words, "add?"+query, sent{data: hello})
	}
	f.fails("already exists", "add?w", sent{name: "a"}, sent{name: "a"})
	f.fails("parse path", "add", sent{name: strings.Repeat("d/", 2000) + "f"})
	f.fails("longer than", "add", sent{name: strings.Repeat("n", 100_000)})
	f.fails("status 400", "add")
	if got := f.added("trickle=false&nocopy=False&unknown=1", sent{data: hello}); got != helloCid || f.node.Stats().Pins != 1 {
		t.Errorf("got %s and %d pins, want %s and 1", got, f.node.Stats().Pins, helloCid)
	}
}

// A body may end at any byte, and still be a whole HTTP request.
func TestCutUploadPinsNothing(t *testing.T) {
	f := newFixture(t)
	whole := f.request("add?w", sent{name: "a", data: "first"}, sent{name: "b", data: "second"})
	body, _ := io.ReadAll(whole.Body)
	for size := range len(body) - len("\r\n") {
		resp, err := http.Post(whole.URL.String(), whole.Header.Get("Content-Type"), bytes.NewReader(body[:size]))
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode == http.StatusOK || f.node.Stats().Pins > 0 {
			t.Fatalf("status %d and %d pins for the body %q", resp.StatusCode, f.node.Stats().Pins, body[:size])
		}
	}
}

func TestReadingWhatWasAdded(t *testing.T) {
	f, big := newFixture(t), noise(1, 700_000)
	root := f.added("", sent{name: "d/big", data: big}, sent{name: "d/link", data: "big", kind: "application/symlink"})
	for query, want := range map[string]string{
		"/big": big, "/big&offset=262140&length=9": big[262140:262149], "/big&offset=999999": "", "/big&length=0": "",
		"/link": "big", "/big&arg=" + root + "/link&o=699999&l=3": big[699999:] + "bi",
	} {
		if got := f.must("cat?arg=" + root + query); got != want {
			t.Errorf("cat %s: %d bytes, want %d", query, len(got), len(want))
		}
	}
	f.fails("is a directory", "cat?arg="+root)
	f.fails("no link named", "cat?arg="+root+"/none")
	f.fails("negative", "cat?length=-1&arg="+root)
	var names []string
	for archive := tar.NewReader(strings.NewReader(f.must("get?arg=" + root))); ; {
		h, err := archive.Next()
		if err != nil {
			break
		}
		names = append(names, strings.TrimPrefix(h.Name, root)+h.Linkname)
	}
	if want := []string{"", "/big", "/linkbig"}; !slices.Equal(names, want) {
		t.Errorf("the tar has %q, want %q", names, want)
	}
	if got := objects[dagSummary](f, "dag/stat?arg=QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn")[0]; got.TotalSize != 4 {
		t.Errorf("the empty folder: %+v", got)
	}
}

func TestLateErrorBreaksTheConnection(t *testing.T) {
	f := newFixture(t)
	root := f.added("pin=false", sent{data: noise(2, 3<<20)})
	leaves := objects[ref](f, "refs?arg="+root)
	f.must("block/rm?arg=" + leaves[len(leaves)-1].Ref)
	for _, call := range []string{"cat", "get", "refs", "dag/export"} {
		resp, err := http.DefaultClient.Do(f.request(call + "?arg=" + root))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); resp.StatusCode != http.StatusOK || len(body) == 0 || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: status %d, %d bytes, then %v", call, resp.StatusCode, len(body), err)
		}
	}
}

func TestRecords(t *testing.T) {
	f := serve(t, openNode(t, node.Options{Offline: true}), Options{})
	folder := f.added("w", sent{name: "hello", data: hello})
	root := objects[struct{ Cid link }](f, "dag/put?pin", sent{data: `{"n":[1,2],"site":{"/":"` + folder + `"}}`})[0].Cid.Cid
	for call, want := range map[string]string{
		"dag/get?arg=" + root + "/n/1":                    "2",
		"cat?arg=" + root + "/site/hello":                 hello,
		"resolve?arg=" + root + "/n":                      `{"Path":"/ipfs/` + root + `/n"}` + "\n",
		"resolve?arg=/ipld/" + folder + "/Links/0/Hash":   `{"Path":"/ipld/` + helloCid + `"}` + "\n",
		"block/stat?arg=/ipfs/" + root + "/site/hello///": `{"Key":"` + helloCid + `","Size":20}` + "\n",
	} {
		if got := f.must(call); got != want {
			t.Errorf("%s: %q, want %q", call, got, want)
		}
	}
	f.fails("no link named", "dag/get?arg="+root+"/n/2")
	f.fails("does not support", "dag/put?store-codec=git-raw", sent{data: "1"})
	f.fails("exceeds the limit", "block/put", sent{data: noise(3, 2<<20+1)})
	f.fails("import failed", "dag/import", sent{data: "no archive"})
	for codec, nest := range map[string]string{"dag-json": "[", "json": "[", "dag-cbor": "\x81", "cbor": "\x81"} {
		f.fails("depth", "dag/put?input-codec="+codec, sent{data: strings.Repeat(nest, 100_000)})
	}
	other := serve(t, openNode(t, node.Options{Offline: true}), Options{})
	var event importEvent
	err := json.Unmarshal([]byte(other.must("dag/import", sent{data: f.must("dag/export?arg=" + root)})), &event)
	if err != nil || *event.Root != (importedRoot{Cid: link{root}}) || other.must("cat?arg="+helloCid) != hello {
		t.Errorf("dag/import: %+v, %v", event.Root, err)
	}
}
