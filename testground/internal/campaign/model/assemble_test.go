//go:build campaign

package model

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// getInPlace downloads f into files, over an older copy that has its first leaf. The node then serves the other
// leaves from there, so the stranger probes them. Later steps find that the user has deleted the files.
func getInPlace(m *member, f *file) {
	getOntoCopy(m, f, extract.Record{Ref: f.root.String(), InPlace: true})
}

// getToBoth is getInPlace with each leaf going to the repo too.
func getToBoth(m *member, f *file) { getOntoCopy(m, f, extract.Record{Ref: f.root.String()}) }

func getOntoCopy(m *member, f *file, record extract.Record) {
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
	_, err = extract.Assemble(ctx, out, job, round, extract.Options{Record: record})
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

// getBait has the owner share a folder that names two of the holder's own files, whose bytes the owner lacks. One of
// them lies at the path that the share gives it, and the share has a copy of it too.
func getBait(m *member, _ *file) {
	mine, elsewhere := fmt.Append(nil, "the holder's own file ", m.next()), fmt.Append(nil, "the holder's other file ", m.next())
	text, root, leaves := m.owner.shareLost(map[string][]byte{"same": mine, "copy": mine, "renamed": elsewhere})
	out := m.newPath("get")
	must(os.Mkdir(out, 0o777), "make a folder")
	must(errors.Join(os.WriteFile(filepath.Join(out, "same"), mine, 0o600), os.WriteFile(filepath.Join(out, "tax"), elsewhere, 0o600)), "write the user's files")
	_, err := m.node.OpenTicket(m.ctx(), text)
	must(err, "open the bait")
	delivered := new(extract.History)
	history := func(string) *extract.History { return delivered }
	for attempt := range 2 { // the second finds the files of the first
		ctx, cancel := m.within(patience)
		job, err := adapter.Of(m.node).AssembleOnto(ctx, unixfs.Path{Root: root}, assemble.Options{Update: true})
		must(err, "get the bait")
		round, err := job.Plan(ctx)
		must(err, "plan the get of the bait")
		done, err := extract.Assemble(ctx, out, job, round, extract.Options{Record: extract.Record{Ref: root.String(), InPlace: true}, History: history})
		m.owner.checkUnobtainable(root, leaves)
		must(job.Close(), "end the get of the bait")
		cancel()
		if done.Files != 2 || !slices.Equal(done.Missing, []string{"renamed"}) {
			violate(operationsSucceed, "get %d of the bait has written %+v: %v", attempt, done, err)
		}
	}
	err = m.owner.node.Unshare(m.ctx(), root)
	if !m.owner.mayBeStuck() {
		must(err, "unshare the bait")
	}
	if err := m.node.RemoveDownload(m.ctx(), root); !errors.Is(err, node.ErrNoDownload) {
		must(err, "abandon the bait")
	}
	must(os.RemoveAll(out), "delete the download")
}

// shareLost shares files of one leaf in place, and deletes them.
func (m *member) shareLost(files map[string][]byte) (ticket string, root cid.Cid, leaves []cid.Cid) {
	a := m.node.NewAdd(node.AddOptions{InPlace: true, Share: new(node.ShareOptions)})
	defer a.Abort()
	dir := m.newPath("bait")
	must(os.Mkdir(dir, 0o777), "make a folder")
	for name, data := range files {
		must(os.WriteFile(filepath.Join(dir, name), data, 0o600), "write the bait")
		in, err := os.Open(filepath.Join(dir, name))
		must(err, "open the bait")
		leaf, err := a.File(m.ctx(), name, in, 0, time.Time{})
		must(errors.Join(err, in.Close()), "add the bait")
		leaves = append(leaves, leaf.Cid)
	}
	link, err := a.Commit(m.ctx(), nil)
	must(errors.Join(err, os.RemoveAll(dir)), "share the bait")
	ticket, err = m.node.Ticket(m.ctx(), link.Cid)
	must(err, "make a ticket for the bait")
	return ticket, link.Cid, leaves
}

// checkUnobtainable checks that the other member neither has the leaves of a share, nor sends them.
func (m *member) checkUnobtainable(root cid.Cid, leaves []cid.Cid) {
	for _, c := range leaves {
		ctx, cancel := m.within(denialTime)
		session := m.node.Session(ctx)
		session.FetchDAG(root, exchange.FetchOptions{})
		_, unsent := session.Get(ctx, c)
		cancel()
		if _, absent := m.other().node.Local().Get(m.ctx(), c); unsent == nil || absent == nil {
			violate(ownFilesStayHome, "the node of the %s has a file of its user; sent: %t", m.other().name, unsent == nil)
		}
	}
}

func TestGetInPlaceStory(t *testing.T) {
	s := mustParse(t, "owner share 9; holder get-in-place 9; holder verify; holder backup; holder get 9; "+
		"owner add 2; holder get-in-place 2; holder pin 2; holder verify; holder gc; holder restart")
	if done := newRunner(t).check(t, s); !t.Failed() && done != len(s) {
		t.Errorf("%d of %d steps applied", done, len(s))
	}
}
