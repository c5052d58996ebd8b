package mirror

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Apply brings the folder to the version of the job that open starts. Nothing changes before all files have arrived.
// If the user changes a file meanwhile, it may succeed although the mirror does not hold the version.
func (m *Mirror) Apply(ctx context.Context, sequence uint64, open func(assemble.Options) (assemble.Node, error)) (extract.Result, error) {
	m.shelving.Lock()
	defer m.shelving.Unlock()
	if err := m.check(); err != nil {
		return extract.Result{}, err
	}

	// A half-made version has no manifest, so it must go while the work folder still has its files.
	var pruned extract.Result
	m.prune(lingeringMax, &pruned)
	done, err := m.update(ctx, sequence, open)
	done.Moved = append(pruned.Moved, done.Moved...)
	m.prune(lingeringMax, &done)
	m.trim(&done)
	return done, err
}

func (m *Mirror) update(ctx context.Context, sequence uint64, open func(assemble.Options) (assemble.Node, error)) (extract.Result, error) {
	earlier, _ := cid.Cast([]byte(m.index.Entries["."].Cid)) // there is none after a local change
	m.doubt(".")
	for _, d := range extract.StagesIn(m.records) { // the index lacks the changes of an interrupted attempt
		for at := range extract.StagedPaths(d.Stage) {
			m.doubt(at)
		}
	}

	known := extract.NewIndex(m.index.Entries)
	node, err := open(m.jobOptions(known, earlier))
	if err != nil {
		return extract.Result{}, err
	}
	first, err := node.Plan(ctx)
	if err != nil {
		return extract.Result{}, err
	}
	if first.Root.Type != unixfs.TypeDir {
		return extract.Result{}, fmt.Errorf("follow %s: it is a %s, not a folder; use p2pnode get", first.Cid, first.Root.Type)
	}

	o := extract.Options{Flags: m.o.Flags, Record: extract.Record{Ref: StateName}, Fault: m.o.Fault}
	base := extract.Base{Index: known, StageDir: m.records, Shelve: m.displace}
	base.Select = func(tree []assemble.Entry, notes *extract.Result) []assemble.Entry {
		return m.narrow(tree, known, notes)
	}
	done, err := extract.Revise(m.dir, node, first, o, base, func(r extract.Revision) error {
		return m.revise(ctx, r, first.Cid, sequence)
	})
	if err == nil && m.depot != nil && m.hasWritten(first.Cid) {
		done.Out = m.depot.link
		err = m.publish(ctx, first.Cid)
	}
	if err != nil {
		m.doubt(".")
	}
	return done, err
}

// jobOptions makes the job skip the unwanted files, and the entries whose CIDs the index still has.
func (m *Mirror) jobOptions(known *extract.Index, earlier cid.Cid) assemble.Options {
	o := assemble.Options{Update: len(m.index.Entries) > 1, Withheld: known.HasPrivate(), Earlier: earlier}
	o.Has = func(treePath string, c cid.Cid) bool {
		e := known.Find(treePath)
		return e != nil && e.Cid == c.KeyString() && e.Type != unixfs.TypeSymlink // the planner needs a link's target
	}
	if m.o.Wants != nil {
		o.Omits = func(treePath string) bool { return !m.wants(treePath, unixfs.TypeFile) }
	}
	return o
}

// revise receives and writes a version. It saves the index last, so that the index never names a version that the
// folder lacks.
func (m *Mirror) revise(ctx context.Context, r extract.Revision, root cid.Cid, sequence uint64) error {
	steps, err := r.Receive(ctx)
	if err != nil {
		return err
	}

	if m.depot != nil {
		if err := m.unshare(steps); err != nil {
			return err
		}
	}

	dropped := m.listDropped(steps, r.StagedPaths())
	deletions := slices.DeleteFunc(slices.Clone(dropped), func(at string) bool { return !m.mayDelete(at) })
	if err := r.Write(ctx, steps, deletions); err != nil {
		return err
	}

	// A dropped file that the options keep on disk stays in the index, without its CID.
	for _, at := range dropped {
		if e := m.index.Entries[at]; e != nil {
			e.Cid = ""
			if m.mayDelete(at) || !r.Exists(at) {
				delete(m.index.Entries, at)
			}
		}
	}

	m.index.Sequence = sequence
	m.index.Entries["."].Cid = root.KeyString()
	for _, s := range steps {
		switch {
		case !s.Delivers():
			m.doubt(s.At)
		case !s.Held:
			m.index.Entries[s.At] = r.Written(s)
		}
	}

	if err := m.fault(); err != nil {
		return err
	}
	return m.save()
}

// listDropped returns the paths that the index or an interrupted attempt has, and the plan lacks or gives another type.
// A folder follows its entries, so it is empty by the time that it is deleted.
func (m *Mirror) listDropped(steps []extract.Step, staged iter.Seq[string]) (dropped []string) {
	planned := map[string]*assemble.Entry{".": {}}
	for _, s := range steps {
		if !s.Displaces() {
			planned[s.At] = s.Entry
		}
	}

	// The plan does not name the entries below a held folder, although they stay. So the nearest planned folder above
	// an unplanned path decides.
	for at := range m.index.Entries {
		above := at
		for planned[above] == nil {
			above = folderOf(above)
		}
		if above != at && !planned[above].Held {
			dropped = append(dropped, at)
		}
	}
	for at := range staged {
		if planned[at] == nil && m.index.Entries[at] == nil {
			dropped = append(dropped, at)
		}
	}

	slices.SortFunc(dropped, func(a, b string) int { return strings.Compare(b, a) })
	return dropped
}
