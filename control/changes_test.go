package control_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// randomOp returns an operation that may or may not suit the document.
func randomOp(r *rand.Rand) string {
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	id := func() string { return pick("a", "b", "c", "d", "e") }
	value := pick(`1`, `1.0`, `null`, `"s"`, `{"$int":"-9007199254740993"}`, `{"$bytes":"aGk="}`, `[1,"a"]`, `{}`, `{"$$k":{"$text":"😀t"}}`,
		`{"$text":"x😀y"}`, `{"$counter":"9223372036854775807"}`, `{"$list":[{"value":1}]}`, `{"$map":{"$k":{}}}`)
	path := pick(`"notes"`, `"$v"`, `"o","__proto__"`, `"o","$k"`, `"cards","`+id()+`"`, `"tree","`+id()+`"`, `"tree","`+id()+`","$k"`, `"map","`+id()+`"`)
	item := pick(`"path":["cards","`+id()+`"]`, `"path":["tree","`+id()+`"]`, `"path":["tree","`+id()+`"],"parent":"`+id()+`"`) + pick(``, `,"index":0`, `,"index":1`)
	return pick(
		`{"action":"set","path":[`+path+`],"value":`+value+`}`,
		`{"action":"delete","path":[`+path+`]}`,
		`{"action":"add","path":[`+path+`],"delta":3}`,
		fmt.Sprintf(`{"action":"splice","path":[%s],"pos":%d,"len":%d,%s}`, path, r.IntN(2), r.IntN(2), pick(`"text":"é😀"`, `"values":[2]`, `"text":""`)),
		fmt.Sprintf(`{"action":"splice","path":["text"],"pos":%d,"len":%d,"text":%q}`, r.IntN(6), r.IntN(2), pick("a😀", "ab\n")),
		`{"action":"insert",`+item+`,"value":`+value+`}`,
		`{"action":"move",`+item+`}`,
		`{"action":"move",`+item+`}`,
	)
}

// isUnsuitable reports whether a random operation was rightly refused: it does not fit the document, or it would turn
// an array into a list on an old version, and so erase the array's later edits.
func isUnsuitable(err error) bool {
	code := codeOf(err)
	if code == control.CodeStale {
		return strings.Contains(err.Error(), "converted between an array and a list")
	}
	return code == control.CodeUsage || code == control.CodeNotFound
}

// editAtRandom has two devices edit, against old versions too and through partitions. Both end at the version that it
// returns.
func editAtRandom(t *testing.T, ann, bob *device) string {
	ctx, seed := patient(t), rand.Uint64()
	t.Log("seed", seed)
	r, made := rand.New(rand.NewPCG(seed, 0)), 0
	ann.edit(control.EditOptions{}, `{"action":"set","path":["tree"],"value":{"$tree":[]}},{"action":"set","path":["map"],"value":{"$map":{}}}`)
	for range 4 {
		ann.pull(bob)
		bob.pull(ann)
		bob.app.SetOnline(r.IntN(3) == 0)
		bases := map[*device][]string{ann: {""}, bob: {""}}
		for range 100 {
			d := []*device{ann, bob}[r.IntN(2)]
			var applied control.Applied
			var err error
			if o := (control.EditOptions{Base: bases[d][r.IntN(len(bases[d]))], Origin: "random", NewGroup: true}); r.IntN(20) == 0 {
				applied, err = d.UndoDoc(ctx, "board", o.Origin)
			} else {
				applied, err = d.EditDoc(ctx, "board", strings.NewReader("["+randomOp(r)+"]"), o)
			}
			if err == nil {
				made, bases[d] = made+1, append(bases[d], "", applied.Version)
			} else if !isUnsuitable(err) {
				t.Fatal(err)
			}
		}
		bob.app.SetOnline(true)
	}
	if made < 50 {
		t.Errorf("only %d edits were valid", made)
	}
	ann.pull(bob)
	bob.pull(ann) // which may make Bob correct an undo
	ann.pull(bob)
	last := ann.edit(control.EditOptions{}, `{"action":"set","path":["done"],"value":true}`).Version
	bob.pull(ann)
	if now := bob.read("", "").Version; now != last {
		t.Fatalf("Bob is at version %s, and Ann at %s", now, last)
	}
	return last
}

func TestReplayedChangesEqualARead(t *testing.T) {
	ctx, ann := patient(t), newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Write)
	var streams [2]func() control.Change
	var changes [2]control.Change
	devices, units := []*device{ann, bob}, []docvalue.Unit{docvalue.Runes, docvalue.Bytes}
	for i, d := range devices {
		streams[i] = nextOf(t, d.DocChanges(ctx, "board", "", string(units[i])))
		changes[i] = streams[i]()
	}
	last := editAtRandom(t, ann, bob)
	for i, d := range devices {
		var replayed *docvalue.Node
		for n, version, c := 0, "", changes[i]; ; n, version, c = n+1, c.To, streams[i]() {
			script, err := docvalue.Decoder{Unit: units[i]}.Script(c.Ops)
			if err == nil {
				replayed, err = script.Apply(replayed)
			}
			got, _ := json.Marshal(replayed.JSON())
			if want := d.read("", c.To).Value; err != nil || c.From != version || string(got) != string(want) {
				t.Fatalf("after %s: %v\ngot  %s\nwant %s", c.Ops, err, got, want)
			}
			if c.To == last {
				break
			}
			if n%50 == 49 { // as after a lost connection
				streams[i] = nextOf(t, d.DocChanges(ctx, "board", c.To, string(units[i])))
			}
		}
	}
}

// startExample runs the JavaScript of the documentation against a device, and returns its output.
func startExample(t *testing.T, d *device) *bufio.Scanner {
	page, err := os.ReadFile("../docs/reference/control-api.md")
	must.Succeed(t, err)
	dir, err := os.MkdirTemp("", "js") // t.TempDir is too long for a socket's path
	must.Succeed(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	blocks := regexp.MustCompile("(?s)```js\r?\n(.*?)```").FindAllSubmatch(page, -1)
	for i, name := range []string{"client.mjs", "board.mjs"} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), blocks[i][1], 0o600))
	}
	l, err := control.Listen(dir)
	must.Succeed(t, err)
	server := control.Server(d.api)
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	cmd := exec.CommandContext(patient(t), "node", "board.mjs", "api.sock", "board")
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.StdoutPipe()
	must.Succeed(t, err)
	must.Succeed(t, cmd.Start())
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	return bufio.NewScanner(out)
}

func TestTheJavaScriptClientFollowsADocument(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil || filepath.Separator != '/' {
		t.Skip("the example needs Node.js and a Unix socket")
	}
	ann := newDevice(t, nil, 0)
	bob := newDevice(t, ann, app.Write)
	lines := startExample(t, bob)
	if !lines.Scan() {
		t.Fatal("the example has printed nothing")
	}
	bob.has("/notes", `{"$text":"Hello 🌍"}`)
	for next := nextOf(t, ann.Presences(patient(t), "board")); len(next().Presences) == 0; {
	}
	last := editAtRandom(t, ann, bob)
	for {
		var got struct {
			Value   any
			Version string
		}
		var want any
		must.Succeed(t, json.Unmarshal(lines.Bytes(), &got))
		must.Succeed(t, json.Unmarshal(bob.read("", got.Version).Value, &want))
		if !reflect.DeepEqual(got.Value, want) {
			t.Fatalf("got  %v\nwant %v", got.Value, want)
		}
		if got.Version == last {
			return
		}
		if !lines.Scan() {
			t.Fatalf("the example has ended: %v", lines.Err())
		}
	}
}
