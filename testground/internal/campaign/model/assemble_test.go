package model

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// getInPlace downloads f into files, over an older copy that has its first leaf. The node then serves its leaves
// from there, so the stranger probes them. Later steps find that the user has deleted the files.
func getInPlace(m *member, f *file) {
	m.prepareGet(f)
	ctx, cancel := m.within(patience)
	defer cancel()
	job, err := adapter.Of(m.node).Assemble(ctx, f.path())
	must(err, "get %s in place", f)
	defer job.Close()
	round, err := job.Plan(ctx)
	must(err, "plan the get of %s", f)
	out := filepath.Join(m.newPath("get"), f.name())
	must(os.MkdirAll(filepath.Dir(filepath.Join(out, f.entries[0].path)), 0o777), "make a folder")
	must(os.WriteFile(filepath.Join(out, f.entries[0].path), f.entries[0].data[:chunkSize+1], 0o666), "write an older copy")
	_, err = extract.Assemble(ctx, out, job, round, extract.Options{Record: extract.Record{Ref: f.root.String(), InPlace: true}})
	must(err, "get %s in place", f)
	for _, e := range f.entries {
		if got, err := os.ReadFile(filepath.Join(out, e.path)); !bytes.Equal(got, e.data) {
			violate(keptIsReadable, "a get of %s in place writes other bytes: %v", f, err)
		}
	}
	must(job.Close(), "end the get of %s", f)
	delete(m.downloads, f)
	m.checkInvariants()
	must(os.RemoveAll(out), "delete the download")
}

func TestGetInPlaceStory(t *testing.T) {
	s := mustParse(t, "owner share 9; holder get-in-place 9; holder verify; holder backup; holder get 9; "+
		"owner add 2; holder get-in-place 2; holder pin 2; holder verify; holder gc; holder restart")
	if done := newRunner(t).check(t, s); !t.Failed() && done != len(s) {
		t.Errorf("%d of %d steps applied", done, len(s))
	}
}
