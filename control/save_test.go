package control_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A saver is a client that remembers what it has read.
type saver struct {
	*device
	readings control.Readings
}

func newSavers(t *testing.T) (ann, bob *saver) {
	owner := newDevice(t, nil, app.Write)
	return &saver{device: owner}, &saver{device: newDevice(t, owner, app.Write)}
}

func (s *saver) look(path string) {
	d := must.Get(s.OpenDoc(patient(s.t), "board", "", 0))
	s.readings = s.readings.With(control.NewReading(path, d.Heads))
}

func (s *saver) try(path string, save control.Save) error {
	save.Readings = s.readings
	saved, err := s.SaveDoc(patient(s.t), control.DocPath{Doc: "board", Path: path}, save)
	s.readings = s.readings.With(saved.Readings...)
	return err
}

func (s *saver) set(path, value string) {
	s.t.Helper()
	must.Succeed(s.t, s.try(path, control.Save{Value: json.RawMessage(value)}))
}

func (s *saver) write(path, text string) {
	s.t.Helper()
	must.Succeed(s.t, s.try(path, control.Save{Value: must.Get(json.Marshal(text)), Text: true}))
}

func TestASaveKeepsUnreadEdits(t *testing.T) {
	ann, bob := newSavers(t)
	ann.write("/shop/list", "milk, bread, salt")
	bob.pull(ann.device)
	bob.look("")
	bob.write("/shop/list", "milk, salt, insulin")
	ann.pull(bob.device)

	// Ann saves her copy again and again, and never reads Bob's edit.
	ann.write("/shop/list", "oat milk, bread, salt")
	ann.has("/shop/list", `{"$text":"oat milk, salt, insulin"}`)
	ann.set("/shop/list", `"soy milk, bread, salt"`)
	ann.has("/shop/list", `{"$text":"soy milk, salt, insulin"}`)
	ann.set("/shop", `{"list":"milk, bread, salt"}`)
	ann.has("/shop/list", `{"$text":"milk, salt, insulin"}`)
	if err := ann.try("/shop", control.Save{Value: json.RawMessage(`{}`)}); codeOf(err) != control.CodeStale {
		t.Errorf("omit the text: %v", err)
	}

	ann.look("/shop")
	ann.write("/shop/list", "milk")
	ann.has("/shop/list", `{"$text":"milk"}`)
}

func TestASaveDeletesNoUnreadText(t *testing.T) {
	ann, bob := newSavers(t)
	ann.look("")
	bob.write("/list", "insulin")
	ann.pull(bob.device)
	if err := ann.try("/list", control.Save{Value: json.RawMessage(`"milk"`)}); codeOf(err) != control.CodeStale {
		t.Errorf("replace an unread text: %v", err)
	}
	must.Succeed(t, ann.try("/list", control.Save{Value: json.RawMessage(`"milk"`), Overwrite: true}))

	ann.readings = nil
	ann.write("/list", "tea") // the last change is her own
	ann.has("/list", `{"$text":"tea"}`)
}

func TestConcurrentSavesMerge(t *testing.T) {
	ann, bob := newSavers(t)
	ann.set("/v", `{"note":"Meet at nine in Lisbon.","both":[1,2],"each":[1,2,3],"more":["a","b"]}`)
	bob.pull(ann.device)

	must.Get(bob.SetDocsOnline(patient(t), false))
	ann.write("/v/note", "Meet at ten in Lisbon.")
	bob.write("/v/note", "Meet at nine in Porto.")
	ann.set("/v/both", `[2,3]`)
	bob.set("/v/both", `[2,3]`)
	ann.set("/v/each", `[7,2,3]`)
	bob.set("/v/each", `[1,2,9]`)
	ann.set("/v/more", `["a","x"]`)
	bob.set("/v/more", `["a","b","c"]`)
	must.Get(bob.SetDocsOnline(patient(t), true))

	// The corrections of the conversions follow the sync.
	const want = `{"both":[2,3],"each":[7,2,9],"more":["a","x","c"],"note":{"$text":"Meet at ten in Porto."}}`
	for _, err := range ann.DocChanges(patient(t), "board", "", "") {
		if err != nil || string(ann.read("/v", "").Value) == want {
			break
		}
	}
	ann.has("/v", want)
}

func TestAReadingQuotesNoText(t *testing.T) {
	ann, bob := newSavers(t)
	ann.write("/list", "milk\nhunter2\nbread\nswordfish\nsalt\n")
	bob.pull(ann.device)
	bob.look("")
	for i, text := range []string{"milk\nbread\nswordfish\nsalt\n", "milk\nbread\nsalt\n"} {
		bob.write("/list", text)
		ann.pull(bob.device)
		ann.write("/list", fmt.Sprint(i, " milk\nhunter2\nbread\nswordfish\nsalt\n"))
	}
	if stored := string(must.Get(json.Marshal(ann.readings))); strings.Contains(stored, "hunter2") || strings.Contains(stored, "swordfish") {
		t.Errorf("the readings quote deleted text: %s", stored)
	}

	ann.write("/list", "milk\nhunter2\nbread\nswordfish\n")
	ann.has("/list", `{"$text":"milk\nbread\n"}`)
}
