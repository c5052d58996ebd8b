package denylist

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
	"golang.org/x/text/encoding/unicode"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

func sum(text string, code uint64) multihash.Multihash {
	hash, _ := multihash.Sum([]byte(text), code, -1)
	return hash
}

func cidOf(text string) cid.Cid { return cid.NewCidV1(cid.DagProtobuf, sum(text, multihash.SHA2_256)) }
func modern(text string) string { return "//" + sum(text, multihash.SHA2_256).B58String() }
func legacy(text string) string { return fmt.Sprintf("//%x", sha256.Sum256([]byte(text))) }

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

// open loads the texts as the lists 0.deny, 1.deny and so on.
func open(t *testing.T, texts ...string) (*Lists, error) {
	t.Helper()
	dir := t.TempDir()
	for i, text := range texts {
		write(t, filepath.Join(dir, fmt.Sprint(i, ".deny")), text)
	}
	return Open(Options{Folder: dir, Logger: slog.New(slog.DiscardHandler)})
}

func (l *Lists) deniesPath(path string) bool {
	parts := append(strings.SplitN(path, "/", 4), "")
	if parts[1] == "ipns" {
		return errors.Is(l.CheckName(parts[2], parts[3]), ErrDenied)
	}
	return errors.Is(l.CheckPath(cid.MustParse(parts[2]), parts[3]), ErrDenied)
}

func TestRules(t *testing.T) {
	c, id := cidOf("a"), peer.ID(sum("\x08\x01\x12\x20"+strings.Repeat("k", 32), multihash.IDENTITY))
	expand := strings.NewReplacer("V1", c.String(), "V0", c.Hash().B58String(), "RAW", cid.NewCidV1(cid.Raw, c.Hash()).String(),
		"OTHER", cidOf("b").String(), "KEY58", id.String(), "KEY", peer.ToCid(id).String()).Replace
	for _, x := range []struct{ rules, denied, allowed string }{
		{"/ipfs/V1 reason:x", "/ipfs/V1 /ipfs/V0/ /ipfs/RAW", "/ipfs/V1/a /ipfs/OTHER /ipns/V1"},
		{"/ipfs/V0/*", "/ipfs/V1 /ipfs/RAW/a/b", "/ipfs/OTHER/a"},
		{"/ipfs/V1/a/b/", "/ipfs/V0/a/b /ipfs/V1//a/./x/../b/", "/ipfs/V1 /ipfs/V1/a /ipfs/V1/a/bc /ipfs/V1/a/b/c"},
		{"/ipfs/V1/ab/*", "/ipfs/V1/ab /ipfs/V1/abc /ipfs/V1/ab/c", "/ipfs/V1 /ipfs/V1/a"},
		{"/ipfs/V1/.*", "/ipfs/V1/.git/x", "/ipfs/V1 /ipfs/V1/a"},
		{"/ipfs/V1/%C3%A9%2A", "/ipfs/V1/é*", "/ipfs/V1/éa"},
		{"/ipfs/V1/a*\n!/ipfs/V0/ab\n!/ipfs/V1/ac*\n/ipfs/V1/acd", "/ipfs/V1/a /ipfs/V1/abc /ipfs/V1/acd", "/ipfs/V1/ab /ipfs/V1/ace"},
		{"!/ipns/a.example\n/ipns/A.example", "/ipns/a.example /ipns/a.EXAMPLE./x", "/ipns/b.a.example"},
		{"/ipns/bücher.example/x", "/ipns/xn--bcher-kva.example/x", "/ipns/xn--bcher-kva.example"},
		{"/ipns/KEY58", "/ipns/KEY /ipns/KEY58", "/ipfs/V1"},
		{modern(expand("V0")), "/ipfs/V1 /ipfs/RAW", "/ipfs/V1/a /ipfs/OTHER"},
		{"//" + sum(expand("V0/a"), multihash.BLAKE3).B58String(), "/ipfs/V1/a/", "/ipfs/V1 /ipfs/V1/ab"},
		{modern("/ipns/a.example/x") + "\n" + modern(expand("KEY58")), "/ipns/a.example/x /ipns/KEY", "/ipns/a.example"},
		{legacy(expand("V1/")), "/ipfs/V1 /ipfs/V0 /ipfs/RAW", "/ipfs/V1/a"},
		{legacy(expand("V1/a")) + "\n" + legacy("a.example/") + "\n" + legacy(expand("KEY/")), "/ipfs/V0/a /ipns/a.example /ipns/KEY58", "/ipfs/V1"},
		{legacy(expand("V1/")) + "\n!/ipfs/V0\n/ipfs/OTHER\n!" + legacy(expand("OTHER/")), "", "/ipfs/V1 /ipfs/OTHER"},
		{"/ipfs/V1\n/ipfs/OTHER|!/ipfs/V1", "/ipfs/OTHER", "/ipfs/V1"},
		// As Kubo reads them.
		{"/ipld/V1\n/ipld/OTHER/a*\n-/ipfs/OTHER/ab\n+/ipld/OTHER/ac", "/ipfs/V0 /ipfs/OTHER/a", "/ipfs/OTHER/ab /ipfs/OTHER/ac"},
		{"a.html\n/b/*\n-b/c", "/ipfs/V1/a.html /ipns/KEY/b/d", "/ipfs/V1 /ipfs/V1/x/a.html /ipfs/V1/b/c"},
		// The specification's examples.
		{"//QmX9dhRcQcKUw3Ws8485T5a9dtjrSCQaUAHnG4iK9i4ceM", "/ipfs/bafybeidjwik6im54nrpfg7osdvmx7zojl5oaxqel5cmsz46iuelwf5acja", ""},
		{"//d9d295bde21f422d471a90f2a37ec53049fdf3e5fa3ee2e8f20e10003da429e7", "/ipfs/bafybeiefwqslmf6zyyrxodaxx4vwqircuxpza5ri45ws3y5a62ypxti42e", ""},
	} {
		l, err := open(t, strings.Split(expand(x.rules), "|")...)
		if err != nil || l.Stats().Invalid > 0 {
			t.Fatalf("%q: %v, or invalid lines", x.rules, err)
		}
		for want, paths := range map[bool]string{true: x.denied, false: x.allowed} {
			for path := range strings.FieldsSeq(paths) {
				if l.deniesPath(expand(path)) != want {
					t.Errorf("%q: %s is denied: %t, want %t", x.rules, path, !want, want)
				}
			}
		}
	}
}

func TestFileFormats(t *testing.T) {
	a, b := "/ipfs/"+cidOf("a").String(), "/ipfs/"+cidOf("b").String()
	plain := "version: 1\nname: test\nhints:\n  x: y\n---\n" + a + "\n# note\n\n" + b
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	for name, text := range map[string]string{
		"header": plain, "marker first": "---\n" + plain, "empty header": "---\n" + a + "\n" + b, "BOM": "\uFEFF" + a + "\n\uFEFF" + b,
		"CRLF": strings.ReplaceAll(plain, "\n", "\r\n"), "CR": strings.ReplaceAll(plain, "\n", "\r"), "UTF-16": wide,
		"indented": " " + a + "\t\n\t" + b + " ", "invalid line": a + "\n/ipfs/nonsense\n//x\n!\n" + b, "joined": a + "\nname: x\n---\n" + b,
	} {
		if l, err := open(t, text); err != nil || !l.deniesPath(a) || !l.deniesPath(b) || l.Stats().Rules != 2 {
			t.Errorf("%s: error %v, or a rule is missing", name, err)
		}
	}
	for want, text := range map[string]string{
		"unsupported version": "version: 2\n---\n" + a, "invalid header": "name: [\n---\n" + a,
		"line 2 is longer": a + "\n" + strings.Repeat("x", lineSizeMax+1), "no valid rule: line 1": "<html>\n",
	} {
		if _, err := open(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := Open(Options{Paths: []string{filepath.Join(t.TempDir(), "typo.deny")}}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing list: %v", err)
	}
}

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, a, b := filepath.Join(t.TempDir(), "lists"), cidOf("a"), cidOf("b")
		l, err := Open(Options{Folder: dir, Logger: slog.New(slog.DiscardHandler)})
		if err = errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		changes := make(chan struct{}, 9)
		go l.Run(t.Context(), func(context.Context) { changes <- struct{}{} })

		type state struct {
			deniesA, deniesB bool
			changes, stale   int
		}
		expect := func(step string, want state) {
			t.Helper()
			time.Sleep(pollPeriod)
			synctest.Wait()
			got := state{deniesA: l.Denies(a), deniesB: l.Denies(b), changes: len(changes), stale: l.Stats().Stale}
			if got != want {
				t.Errorf("%s: got %+v, want %+v", step, got, want)
			}
		}

		path := filepath.Join(dir, "x.deny")
		write(t, path, "/ipfs/"+a.String())
		expect("new file", state{deniesA: true, changes: 1})
		expect("no change", state{deniesA: true, changes: 1})
		write(t, path, "/ipfs/"+b.String())
		expect("replaced", state{deniesB: true, changes: 2})
		write(t, path, "502 Bad Gateway")
		expect("broken", state{deniesB: true, changes: 2, stale: 1})
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		expect("removed", state{changes: 3})
	})
}

func TestListOfRealSize(t *testing.T) {
	testbed.Long(t)
	const lines = 500_000
	var text strings.Builder
	for i := range lines / 2 {
		fmt.Fprintf(&text, "%s\n%s\n", modern(cidOf(fmt.Sprint(2*i)).Hash().B58String()), legacy(cidOf(fmt.Sprint(2*i+1)).String()+"/"))
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before, began := heap(), time.Now()
	l, err := open(t, text.String())
	if err != nil || l.Stats().Rules != lines {
		t.Fatalf("error %v, or rules are missing", err)
	}
	loaded, size := time.Since(began), heap()-before
	began = time.Now()
	for i := lines - 10_000; i < lines+10_000; i++ {
		if l.Denies(cidOf(fmt.Sprint(i))) != (i < lines) {
			t.Fatalf("wrong verdict for block %d", i)
		}
	}
	t.Logf("%d bytes loaded in %s into %d MB; %s per check", text.Len(), loaded, size/1e6, time.Since(began)/20_000)
	if size > 40e6 {
		t.Errorf("the rules take %d bytes", size)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("name: x\n---\n/ipfs/bafkqaaa/a%20*\n!/ipns/a.example\n"+modern("a")+"\n"+legacy("b"), "a b")
	f.Fuzz(func(t *testing.T, text, path string) {
		if x, err := parse(strings.NewReader(text)); err == nil {
			if r := x.match(subjectOfName(path), cleanPath(path)); r.line() > len(text) {
				t.Errorf("line %d of %d bytes", r.line(), len(text))
			}
		}
	})
}

func TestEmptyIsNeverDenied(t *testing.T) {
	for text := range strings.FieldsSeq(`QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn bafyaabakaieac bafkqaaa
		bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH
		bafyreigbtj4x7ip5legnfznufuopl4sg4knzc2cof6duas4b3q2fy6swua baguqeeraiqjw7i2vwntyuekgvulpp2det2kpwt6cd7tx5ayqybqpmhfk76fa`) {
		c := cid.MustParse(text)
		l, err := open(t, "/ipfs/"+text, modern(c.Hash().B58String()))
		if err != nil || l.Denies(c) || l.Denies(cid.NewCidV1(cid.Raw, c.Hash())) || len(l.Warnings()) != 1 {
			t.Errorf("%s is denied, or its rule is skipped silently: %v", text, err)
		}
	}
}

func TestWarnings(t *testing.T) {
	a := "/ipfs/" + cidOf("a").String()
	l, err := open(t, "\ufeff# \xe9\n"+a+"/\xe9\n"+a+"/b+c\n"+strings.Repeat("typo\n", warningsMax+1))
	if err != nil || !l.deniesPath(a+"/\xe9") || !l.deniesPath(a+"/b c") || !l.deniesPath(a+"/b+c") {
		t.Fatalf("error %v, or a rule is missing", err)
	}
	for i, want := range map[int]string{0: "0.deny: line 2: not valid UTF-8", 2: "line 5: skipped", warningsMax: "2 more"} {
		if got := l.Warnings()[i]; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
