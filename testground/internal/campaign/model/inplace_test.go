//go:build campaign

package model

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// inPlaceOperations keep content in the user's files. Between steps these files are as they were added, so an
// in-place root promises all that a copy does.
func inPlaceOperations() []operation {
	issuer := []string{owner}
	return []operation{
		{"add-in-place", 2, issuer, anyFile, inPlace(add)},
		{"share-in-place", 3, issuer, anyFile, inPlace(share(private, 0))},
		{"rewrite-file", 1, issuer, hasUserFile, disturb(rewrite)},
		{"unplug-file", 1, issuer, hasUserFile, disturb(os.Remove)},
	}
}

func TestInPlaceStories(t *testing.T) {
	testbed.Long(t)
	r := newRunner(t)
	for name, steps := range map[string]string{
		"an absent file stays private": "owner share-in-place 9; owner unplug-file 9; owner kill; holder get 9; owner evict; owner archive; owner recover-tgz; owner unshare 9",
		"a pin takes a copy":           "owner share-in-place 0; owner pin 0; owner rewrite-file 0; owner rot-leaf 0; owner verify; owner backup; owner open-backup",
		"a withdrawn share is gone":    "owner share-in-place 0; owner add-in-place 1; owner backup; owner withdraw 0; owner restore; holder get-dead 0; stranger fetch 1",
	} {
		t.Run(name, func(t *testing.T) {
			s := mustParse(t, steps)
			if done := r.check(t, s); !t.Failed() && done != len(s) {
				t.Errorf("%d of %d steps applied", done, len(s))
			}
		})
	}
}

// inPlace has the adds of an operation made in place.
func inPlace(run func(*member, *file)) func(*member, *file) {
	return func(m *member, f *file) {
		m.inPlace = true
		defer func() { m.inPlace = false }()
		run(m, f)
	}
}

// userPath is where the user keeps an entry of f.
func (m *member) userPath(f *file, entry int) string {
	return filepath.Join(m.dir, fmt.Sprintf("%s-file-%d-%d", m.name, f.index, entry))
}

func hasUserFile(m *member, f *file) bool {
	_, err := os.Stat(m.userPath(f, 0))
	return err == nil
}

// refers reports whether a file of the user holds p.
func (m *member) refers(p *piece) bool {
	return slices.ContainsFunc(m.files, func(f *file) bool { return hasUserFile(m, f) && slices.Contains(f.blocks, p) })
}

func (m *member) addInPlace(f *file, o node.AddOptions) (unixfs.Link, error) {
	o.Profile, o.InPlace = profile(), true
	a := m.node.NewAdd(o)
	defer a.Abort()
	fresh := !hasUserFile(m, f)
	for i, e := range f.entries {
		if fresh {
			must(os.WriteFile(m.userPath(f, i), e.data, 0o600), "write %s", f)
		}
		in, err := os.Open(m.userPath(f, i))
		must(err, "open %s", f)
		defer in.Close()
		if _, err := a.File(m.ctx(), e.path, in, 0, time.Time{}); err != nil {
			return unixfs.Link{}, err
		}
	}
	return a.Commit(m.ctx(), nil)
}

// rewrite inverts a file's bytes, and keeps its size and modification time.
func rewrite(path string) error {
	info, err := os.Stat(path)
	must(err, "stat %s", path)
	data, err := os.ReadFile(path)
	must(err, "read %s", path)
	for i := range data {
		data[i] ^= 0xff
	}
	must(os.WriteFile(path, data, 0o600), "write %s", path)
	return os.Chtimes(path, info.ModTime(), info.ModTime())
}

// disturb changes a user's file, collects garbage and restarts, and puts the file back as it was.
func disturb(change func(path string) error) func(*member, *file) {
	return func(m *member, f *file) {
		path := m.userPath(f, 0)
		must(os.Link(path, path+".kept"), "keep %s", f)
		info, err := os.Stat(path)
		must(err, "stat %s", f)
		must(change(path), "change %s", f)
		collect(m, f)
		restart(m, f)
		m.checkDisturbed(f)
		must(os.WriteFile(path+".kept", f.entries[0].data, 0o600), "restore %s", f)
		must(os.RemoveAll(path), "restore %s", f)
		must(os.Rename(path+".kept", path), "restore %s", f)
		must(os.Chtimes(path, info.ModTime(), info.ModTime()), "restore %s", f)
		for _, p := range f.blocks {
			m.reads(p) // within one tick of the clock, only a read shows that the file is back
		}
	}
}

// checkDisturbed checks that no block of f reads wrong, and that a missing leaf is reported with its file.
func (m *member) checkDisturbed(f *file) {
	lacks := false
	for _, p := range f.blocks {
		b, err := m.node.Local().Get(m.ctx(), p.Cid())
		if err == nil && !bytes.Equal(b.RawData(), p.RawData()) {
			violate(keptIsReadable, "the %s has other bytes for %s", m.name, p)
		}
		lacks = lacks || err != nil
	}
	if kept := m.pins[f] || shared(m, f); !kept || !lacks || m.rotted {
		return
	}
	files, err := m.node.InPlace(m.ctx(), f.root)
	if err != nil || len(files.Problems) == 0 {
		violate(damageIsReported, "the %s cannot read %s, and names no file: %v", m.name, f, err)
	}
}
