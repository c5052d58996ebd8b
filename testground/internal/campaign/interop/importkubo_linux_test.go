//go:build campaign

package interop_test

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"flag"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var (
	importMiB  = flag.Int("import.size", 48, "size of the Kubo repo in TestImportSurvivesAKill, in MiB")
	importPins = flag.Int("import.pins", 600, "number of its pins")
)

// stoppedKubo makes a Kubo repo, and returns its offline client and its folder.
func stoppedKubo(t *testing.T, profiles string) (*peer, string) {
	k := kuboClient(t, "kubo", "--offline")
	k.run(t, "init", "--profile", profiles)
	return k, k.repo
}

// exits checks the exit code of a command, and that it prints the words.
func (p *peer) exits(t *testing.T, code int, words string, args ...string) {
	t.Helper()
	var stdout strings.Builder
	command := p.Command(args...)
	command.Stdout = &stdout
	running := must.Get(process.Start(t.Context(), command))
	got := process.Code(running.Wait())
	if out := stdout.String() + running.Output(); got != code || !strings.Contains(out, words) {
		t.Fatalf("%s: %v: exit code %d, want %d and %q:\n%s", p.name, args, got, code, words, out)
	}
}

// freeze returns a check that nothing in dir has changed: no name, byte or time. It first makes the access times
// older than the files, since Linux usually leaves a recent one as it is.
func freeze(t *testing.T, dir string) (check func()) {
	contents := func() map[string][32]byte {
		sums := make(map[string][32]byte)
		must.Succeed(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			data, _ := os.ReadFile(path) // none for a folder
			sums[path] = sha256.Sum256(data)
			return err
		}))
		return sums
	}
	before := contents()
	times := func() map[string][3]syscall.Timespec {
		all := make(map[string][3]syscall.Timespec)
		for path := range before {
			var s syscall.Stat_t
			must.Succeed(t, syscall.Stat(path, &s))
			all[path] = [3]syscall.Timespec{s.Atim, s.Mtim, s.Ctim}
		}
		return all
	}
	for path := range before {
		must.Succeed(t, os.Chtimes(path, time.Unix(1, 0), time.Time{}))
	}
	then := times()
	return func() {
		t.Helper()
		for path, now := range times() {
			if now != then[path] {
				t.Errorf("the times of %s went from %v to %v", path, then[path], now)
			}
		}
		if !maps.Equal(before, contents()) {
			t.Error("the Kubo repo has other files or bytes")
		}
	}
}

// pinnedCIDs returns the sorted first words of a listing's lines.
func pinnedCIDs(listing string) (cids []string) {
	for line := range strings.Lines(listing) {
		cids = append(cids, strings.Fields(line)[0])
	}
	slices.Sort(cids)
	return cids
}

func TestImportTakesKubosPlace(t *testing.T) {
	kubo, ours := startKubo(t, "kubo", profileOld), stoppedOurs(t)
	dir, file := kubo.repo, filepath.Join(t.TempDir(), "file")
	must.Succeed(t, os.WriteFile(file, []byte(strings.Repeat("text\n", 200_000)), 0o600))
	root := kubo.run(t, "add", "-Q", "--pin-name", "my file", file)
	kubo.run(t, "files", "write", "-e", "-p", "/a/written", file)
	name := kubo.run(t, "key", "gen", "--type", "rsa", "blog")
	kubo.run(t, "--offline", "name", "publish", "--allow-offline", "--key", "blog", "--sequence", "41", root)
	id, folder := kubo.run(t, "id", "-f", "<id>"), kubo.run(t, "files", "stat", "--hash", "/")
	ours.exits(t, 11, "ipfs shutdown", "import-kubo", dir)
	kubo.run(t, "shutdown")
	testbed.Await(t, readyMax, "Kubo removes its lock", func() bool {
		_, err := os.Stat(filepath.Join(dir, "repo.lock"))
		return err != nil
	})

	unchanged := freeze(t, dir)
	ours.exits(t, 0, `"pins":2`, "import-kubo", "--identity", "--json", dir)
	unchanged()
	ours.exits(t, 0, id, "id")
	ours.exits(t, 0, "my file", "pin", "ls")
	ours.exits(t, 0, root, "add", "-q", "--only-hash", file)
	ours.run(t, "gc")

	client := filesClient(t, ours)
	ours.exits(t, 11, "p2pnode stop", "import-kubo", dir)
	client.exits(t, 0, folder, "files", "stat", "--hash", "/")
	client.exits(t, 0, "text\ntext\n", "files", "read", "--offset", "999990", "/a/written")
	ours.exits(t, 0, name, "key", "ls")
	ours.exits(t, 0, `"sequence":42`, "name", "publish", "--json", "--key", "blog", folder)
}

func TestImportKeepsAPrivateSwarmPrivate(t *testing.T) {
	_, dir := stoppedKubo(t, "test")
	key := "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("5a", 32) + "\n"
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "swarm.key"), []byte(key), 0o600))
	used := stoppedOurs(t)
	used.run(t, "add", filepath.Join(dir, "version"))
	used.exits(t, 13, "private swarm", "import-kubo", dir)
	used.exits(t, 0, "set psk_file", "import-kubo", "--settings", dir)

	ours := stoppedOurs(t)
	ours.exits(t, 0, "set network = ipfs", "import-kubo", dir)
	ours.exits(t, 0, "copied 0 blocks", "import-kubo", dir)
	if got, err := os.ReadFile(ours.run(t, "config", "get", "psk_file")); err != nil || string(got) != key {
		t.Errorf("psk_file holds %q, %v", got, err)
	}
}

func TestImportOfOtherDatastoresTakesTheKeys(t *testing.T) {
	for _, store := range []string{"pebbleds", "badgerds"} {
		kubo, dir := stoppedKubo(t, "test,"+store)
		name, ours := kubo.run(t, "key", "gen", "blog"), stoppedOurs(t)
		ours.exits(t, 1, "--no-content", "import-kubo", dir)
		ours.exits(t, 0, "not imported: IPNS records", "import-kubo", "--no-content", dir)
		ours.exits(t, 0, name, "key", "ls")
	}
}

// writeManyFiles writes a CAR file whose roots are files of size bytes each, in dag-pb over raw leaves.
func writeManyFiles(out io.Writer, count, size int) error {
	field := func(to []byte, tag byte, value []byte) []byte {
		return append(binary.AppendUvarint(append(to, tag), uint64(len(value))), value...)
	}
	// eachBlock makes a file's blocks from its number, and returns its CID.
	eachBlock := func(i int, put func(id, data []byte)) []byte {
		block := func(codec byte, data []byte) []byte {
			sum := sha256.Sum256(data)
			id := append([]byte{1, codec, 0x12, 32}, sum[:]...)
			put(id, data)
			return id
		}
		random := rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)})
		var node []byte
		meta := binary.AppendUvarint([]byte{0x08, 2, 0x18}, uint64(size))
		for left := size; left > 0; left -= 64 << 10 {
			leaf := make([]byte, min(left, 64<<10))
			random.Read(leaf)
			link := field(field(nil, 0x0a, block(0x55, leaf)), 0x12, nil)
			node = field(node, 0x12, binary.AppendUvarint(append(link, 0x18), uint64(len(leaf))))
			meta = binary.AppendUvarint(append(meta, 0x20), uint64(len(leaf)))
		}
		return block(0x70, field(node, 0x0a, meta))
	}
	header := binary.BigEndian.AppendUint16([]byte("\xa2\x65roots\x99"), uint16(count))
	for i := range count {
		header = append(append(header, 0xd8, 42, 0x58, 37, 0), eachBlock(i, func(_, _ []byte) {})...)
	}
	header = append(header, "\x67version\x01"...)
	w := bufio.NewWriterSize(out, 1<<20)
	section := func(head, rest []byte) {
		w.Write(binary.AppendUvarint(nil, uint64(len(head)+len(rest))))
		w.Write(head)
		w.Write(rest)
	}
	section(header, nil)
	for i := range count {
		eachBlock(i, section)
	}
	return w.Flush()
}

// The full size: -import.size 2048 -import.pins 10000.
func TestImportSurvivesAKill(t *testing.T) {
	kubo, dir := stoppedKubo(t, "test")
	fill := kubo.Command("dag", "import", "--silent")
	car, w := io.Pipe()
	go func() { w.CloseWithError(writeManyFiles(w, *importPins, *importMiB<<20 / *importPins + 1)) }()
	fill.Stdin = car
	if out, err := process.Run(t.Context(), fill); err != nil {
		t.Fatalf("dag import: %v\n%.2000s", err, out)
	}
	want := pinnedCIDs(kubo.run(t, "pin", "ls", "--type", "recursive"))
	unchanged, ours := freeze(t, dir), stoppedOurs(t)

	first := ours.Start("import-kubo", "--json", dir)
	var progress struct{ Pins, Bytes int }
	_, err := first.Await(t.Context(), func(line string) bool {
		if strings.HasPrefix(line, "{") { // the other lines are its log
			must.Succeed(t, json.Unmarshal([]byte(line), &progress))
		}
		return progress.Pins >= *importPins/3
	})
	must.Succeed(t, err)
	first.Kill()
	if code := process.Code(first.Wait()); code >= 0 {
		t.Fatalf("the import ended with exit code %d before the kill", code)
	}

	out, err := process.Run(t.Context(), ours.Command("import-kubo", "--json", dir))
	must.Succeed(t, err)
	var result struct {
		Bytes, Pins int
		Present     int `json:"pins_present"`
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	must.Succeed(t, json.Unmarshal([]byte(lines[len(lines)-1]), &result))
	if result.Present < progress.Pins || result.Pins+result.Present != len(want) || result.Bytes+progress.Bytes > *importMiB<<20*101/100 {
		t.Errorf("after a kill at %+v the result is %+v", progress, result)
	}
	t.Logf("killed at %+v; then %+v", progress, result)
	unchanged()
	if got := pinnedCIDs(ours.run(t, "pin", "ls")); len(want) < *importPins || !slices.Equal(got, want) {
		t.Errorf("%d pins are here, and Kubo has %d", len(got), len(want))
	}
	ours.exits(t, 0, `"missing":0`, "verify", "--json")
}
