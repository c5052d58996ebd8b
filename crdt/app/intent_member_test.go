package app

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A member is one device of TestIntentOfEdits. It is driven by messages alone, and this file compiles in release 0.6.0
// too, so a process of that release can be a member.

// A job is one step of a member.
type job struct {
	Do      string
	Key     ed25519.PrivateKey // of "start"
	Subject string             // of "start"
	Blocks  [][]byte
	Heads   []crdt.Head
	JSON    json.RawMessage // a delta, or a value that a page posts
	Commits []commit.ID     // to revert
	Row     int
	Text    string
	Number  int64
}

// An outcome is a member's new commits, and its value after a job.
type outcome struct {
	Blocks  [][]byte
	Commits []commit.ID
	Heads   []crdt.Head
	Value   json.RawMessage
	Files   []string // the name of each attachment, with the name of the file that it opens
	Refusal string
	Dump    []byte // of "dump"
}

type (
	// A notebook is edited in a page.
	notebook struct{ Body RichText }

	// An album is shown as JSON, and posted back.
	album struct {
		Files []Blob
		Rows  []struct{ File Blob }
		Items List[Blob]
		Named map[string]Blob
		Any   []any
	}

	// A planner is migrated from its first fields to the later ones.
	planner struct {
		Lines   []string
		Address string
		Diary   Text // no migration reads it

		Tasks   List[task]
		Count   Counter
		Contact string
		Body    RichText
	}
	task struct {
		Title string
		Done  bool
		Hours Counter
		Notes Text
	}
)

// toTasks is the planner's migration. With keeps, old versions can still read their fields.
func toTasks(keeps bool) func(*planner) error {
	return func(v *planner) error {
		for _, line := range v.Lines {
			v.Tasks.Append(task{Title: line, Hours: 1, Notes: NewText("abc")})
		}
		v.Count += Counter(len(v.Lines))
		v.Contact = "at " + v.Address
		title := "Plan for " + v.Address + "\n"
		if !keeps {
			v.Lines, v.Address = nil, ""
		}
		return v.Body.Insert(0, title)
	}
}

// fileNamed returns an attachment whose root and key derive from its name.
func fileNamed(name string) Blob {
	sum := sha256.Sum256([]byte(name))
	hash, _ := multihash.Encode(sum[:], multihash.SHA2_256)
	return Blob{Root: cid.NewCidV1(cid.Raw, hash), Key: commit.BlobKey(sum[:]), Size: 1, Name: name}
}

type member struct {
	*bareDoc
	subject string
	codec   *codec
}

func (m *member) do(t *testing.T, j job) (o outcome) {
	if j.Do == "start" {
		m.start(t, j)
	}
	before := len(m.applied)
	switch j.Do {
	case "start", "receive":
		m.receive(m.store(j.Blocks), j.Heads)
		before += len(j.Blocks)
	case "revert":
		m.check(m.Revert(j.Commits...))
		m.seal()
	case "dump":
		o.Dump = m.Dump()
	default:
		if err := m.edit(j); err != nil {
			o.Refusal = err.Error()
		}
	}

	o.Commits = m.applied[before:]
	o.Blocks, o.Heads = m.export(o.Commits)
	var err error
	o.Value, err = json.Marshal(m.codec.value(withoutNames(m.root)).Interface())
	m.check(err)
	if m.subject == "album" {
		for b := range m.root.Attachments() {
			o.Files = append(o.Files, fmt.Sprint(b.Name, " opens its content: ", b == fileNamed(b.Name)))
		}
	}
	return o
}

func (m *member) start(t *testing.T, j job) {
	m.bareDoc = &bareDoc{t: t, blocks: make(blockMap), key: j.Key}
	m.subject = j.Subject
	author := commit.AuthorOf(j.Key)
	m.Doc = crdt.New(m.store(j.Blocks)[0], author, m.blocks)
	m.Deltas()
	if m.subject == "album" {
		m.check(m.Unlock(j.Key))
	}

	var err error
	m.codec, err = compile(reflect.TypeOf(map[string]any{"notebook": notebook{}, "album": album{}, "planner": planner{}}[m.subject]), docvalue.TagOf(author))
	m.check(err)
}

func (m *member) edit(j job) (err error) {
	e := docvalue.Edit{Base: m.root, Now: m.root}
	switch {
	case j.Do == "migrate":
		e.Migration = "tasks"
		e.Draft, err = migrated(m.codec, m.root, e.Migration, toTasks(j.Number == 1))
	case m.subject == "notebook":
		e.Draft, err = edited(m.codec, m.root, j.editNotebook)
	case m.subject == "album":
		e.Draft, err = edited(m.codec, m.root, j.editAlbum)
	default:
		e.Draft, err = edited(m.codec, m.root, j.editPlanner)
	}
	if err == nil {
		err = m.Transact(e.Write)
	}
	m.seal()
	return err
}

// post unmarshals a page's value into the used Go value, or into a fresh one.
func post[T any](j job, v *T) error {
	if j.Do == "post afresh" {
		*v = *new(T)
	}
	return json.Unmarshal(j.JSON, v)
}

func (j job) applyTo(text *RichText) error {
	var delta Delta
	if err := json.Unmarshal(j.JSON, &delta); err != nil {
		return err
	}
	return text.Apply(delta)
}

func (j job) editNotebook(v *notebook) error {
	switch j.Do {
	case "apply":
		return j.applyTo(&v.Body)
	case "head":
		return v.Body.Format(Runes, v.Body.Len()-1, 0, "header", 1)
	}
	return post(j, v)
}

func (j job) editAlbum(v *album) error {
	if j.Do != "attach" {
		return post(j, v)
	}
	file := fileNamed(j.Text)
	switch j.Row {
	case 0:
		v.Files = append(v.Files, file)
	case 1:
		v.Rows = append(v.Rows, struct{ File Blob }{file})
	case 2:
		v.Items.Append(file)
	case 3:
		v.Named = withEntry(v.Named, file)
	default:
		v.Any = append(v.Any, file)
	}
	return nil
}

func withEntry(files map[string]Blob, file Blob) map[string]Blob {
	if files == nil {
		files = make(map[string]Blob)
	}
	files[file.Name] = file
	return files
}

func (j job) editPlanner(v *planner) error {
	id, _ := v.Tasks.At(j.Row)
	switch j.Do {
	case "fill":
		v.Lines = strings.Split(j.Text, ",")
		v.Address = "s0"
		return v.Body.Append("Bring bread")
	case "add line":
		v.Lines = append(v.Lines, j.Text)
	case "rename line":
		v.Lines[j.Row] = j.Text
	case "delete line":
		v.Lines = slices.Delete(v.Lines, j.Row, j.Row+1)
	case "move house":
		v.Address = j.Text
	case "jot":
		return v.Diary.Append(j.Text)
	case "add task":
		v.Tasks.Append(task{Title: j.Text, Hours: 1, Notes: NewText("abc")})
	case "delete task":
		return v.Tasks.Delete(id)
	case "tick":
		return v.Tasks.Update(id, func(t *task) { t.Done = true })
	case "work":
		return v.Tasks.Update(id, func(t *task) { t.Hours += Counter(j.Number) })
	case "note":
		return v.Tasks.Update(id, func(t *task) { _ = t.Notes.Insert(1, j.Text) })
	case "apply":
		return j.applyTo(&v.Body)
	}
	return nil
}

func TestServeAsMember(t *testing.T) {
	if !*releaseServes {
		t.Skip("TestIntentOfEdits runs it")
	}
	var m member
	for jobs := json.NewDecoder(os.Stdin); jobs.More(); {
		var j job
		if err := jobs.Decode(&j); err != nil {
			t.Fatal(err)
		}
		o := m.do(t, j)
		m.check(json.NewEncoder(os.Stdout).Encode(o))
	}
}
