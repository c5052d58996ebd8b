package interop_test

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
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
)

var (
	importMiB  = flag.Int("import.size", 48, "size of the Kubo repo in TestImportSurvivesAKill, in MiB")
	importPins = flag.Int("import.pins", 600, "number of its pins")
)

// stoppedKubo makes a Kubo repo, and returns its offline client and its folder.
func stoppedKubo(t *testing.T, profiles string) (*peer, string) {
	dir := filepath.Join(t.TempDir(), "kubo")
	k := &peer{name: "kubo", binary: *kuboBinary, args: []string{"--offline"}, env: []string{"IPFS_PATH=" + dir, "IPFS_TELEMETRY=off"}}
	k.run(t, "init", "--profile", profiles)
	return k, dir
}

// stoppedOurs returns the client of a repo that does not exist yet.
func stoppedOurs(t *testing.T) *peer {
	return &peer{name: "p2pnode", binary: *ourBinary, args: []string{"--repo", filepath.Join(t.TempDir(), "repo")}}
}

// exits checks the exit code of a command, and that it prints the words.
func (p *peer) exits(t *testing.T, code int, words string, args ...string) {
	t.Helper()
	cmd := p.command(t.Context(), args...)
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), words) {
		t.Fatalf("%s: %v: exit code %d, want %d and %q:\n%s", p.name, args, cmd.ProcessState.ExitCode(), code, words, out)
	}
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// freeze returns a check that nothing in dir has changed: no name, byte or time. It first makes the access times
// older than the files, since Linux usually leaves a recent one as it is.
func freeze(t *testing.T, dir string) (check func()) {
	contents := func() map[string][32]byte {
		sums := make(map[string][32]byte)
		mustDo(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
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
			mustDo(t, syscall.Stat(path, &s))
			all[path] = [3]syscall.Timespec{s.Atim, s.Mtim, s.Ctim}
		}
		return all
	}
	for path := range before {
		mustDo(t, os.Chtimes(path, time.Unix(1, 0), time.Time{}))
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
	dir, file := strings.TrimPrefix(kubo.env[0], "IPFS_PATH="), filepath.Join(t.TempDir(), "file")
	mustDo(t, os.WriteFile(file, []byte(strings.Repeat("text\n", 200_000)), 0o600))
	root := kubo.run(t, "add", "-Q", "--pin-name", "my file", file)
	kubo.run(t, "files", "write", "-e", "-p", "/a/written", file)
	name := kubo.run(t, "key", "gen", "--type", "rsa", "blog")
	kubo.run(t, "--offline", "name", "publish", "--allow-offline", "--key", "blog", "--sequence", "41", root)
	id, folder := kubo.run(t, "id", "-f", "<id>"), kubo.run(t, "files", "stat", "--hash", "/")
	ours.exits(t, 11, "ipfs shutdown", "import-kubo", dir)
	kubo.run(t, "shutdown")
	for _, err := os.Stat(filepath.Join(dir, "repo.lock")); err == nil && t.Context().Err() == nil; _, err = os.Stat(filepath.Join(dir, "repo.lock")) {
		time.Sleep(bootDelay) // Kubo removes the file last
	}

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
	mustDo(t, os.WriteFile(filepath.Join(dir, "swarm.key"), []byte(key), 0o600))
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
	fill := kubo.command(t.Context(), "dag", "import", "--silent")
	car, w := io.Pipe()
	go func() { w.CloseWithError(writeManyFiles(w, *importPins, *importMiB<<20 / *importPins + 1)) }()
	fill.Stdin = car
	if out, err := fill.CombinedOutput(); err != nil {
		t.Fatalf("dag import: %v\n%.2000s", err, out)
	}
	want := pinnedCIDs(kubo.run(t, "pin", "ls", "--type", "recursive"))
	unchanged, ours := freeze(t, dir), stoppedOurs(t)

	first := ours.command(t.Context(), "import-kubo", "--json", dir)
	events, err := first.StdoutPipe()
	mustDo(t, err)
	mustDo(t, first.Start())
	var progress struct{ Pins, Bytes int }
	for lines := bufio.NewScanner(events); progress.Pins < *importPins/3 && lines.Scan(); {
		mustDo(t, json.Unmarshal(lines.Bytes(), &progress))
	}
	first.Process.Kill()
	if first.Wait(); first.ProcessState.Exited() {
		t.Fatalf("the import ended with %v before the kill", first.ProcessState)
	}

	second := ours.command(t.Context(), "import-kubo", "--json", dir)
	out, err := second.Output()
	mustDo(t, err)
	var result struct {
		Bytes, Pins int
		Present     int `json:"pins_present"`
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	mustDo(t, json.Unmarshal([]byte(lines[len(lines)-1]), &result))
	if result.Present < progress.Pins || result.Pins+result.Present != len(want) || result.Bytes+progress.Bytes > *importMiB<<20*101/100 {
		t.Errorf("after a kill at %+v the result is %+v", progress, result)
	}
	t.Logf("killed at %+v; then %+v; CPU time %s; peak memory %s", progress, result,
		first.ProcessState.UserTime()+first.ProcessState.SystemTime()+second.ProcessState.UserTime()+second.ProcessState.SystemTime(),
		fmt.Sprint(second.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10, " MiB"))
	unchanged()
	if got := pinnedCIDs(ours.run(t, "pin", "ls")); len(want) < *importPins || !slices.Equal(got, want) {
		t.Errorf("%d pins are here, and Kubo has %d", len(got), len(want))
	}
	ours.exits(t, 0, `"missing":0`, "verify", "--json")
}
