package live

import (
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestRollbackPublishesNothingExcluded(t *testing.T) {
	exclude := func(patterns ...string) ignore.Options { return ignore.Options{Exclude: patterns} }
	for name, c := range map[string]struct {
		atBackup, later ignore.Options
		reset           bool
	}{
		"a later pattern":        {later: exclude("secret")},
		"a later --gitignore":    {later: ignore.Options{Git: true}},
		"a withdrawn exception":  {atBackup: exclude("s*", "!secret"), later: exclude("s*"), reset: true},
		"an overruled exception": {atBackup: exclude("s*", "!secret"), later: exclude("s*")},
		"a mistaken exception":   {atBackup: exclude("s*"), later: exclude("!secret")},
		"a mistaken reset":       {atBackup: exclude("secret"), reset: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSource(t, "a", "b", "c")
			s.options.CopyFolders = []string{t.TempDir(), t.TempDir()}
			s.rerun(c.atBackup, false)
			s.wantPaths("a b c")
			backup := must.Get(s.o.Client.Exclusions(t.Context(), s.dir))

			s.write(".gitignore", "secret")
			s.rerun(c.later, c.reset)
			s.wantPaths(".gitignore a b c")
			must.Do(os.Remove(s.path(".gitignore")))
			s.write("secret", "text")

			// The rollback also loses one of the copies.
			must.Do(s.o.Client.SetExclusions(t.Context(), s.dir, backup))
			must.Do(os.RemoveAll(s.options.CopyFolders[0]))
			s.rerun(ignore.Options{}, false)
			s.wantPaths("a b c")

			// A reset ends the copies too.
			s.rerun(ignore.Options{}, true)
			s.wantPaths("a b c secret")
			s.rerun(ignore.Options{}, false)
			s.wantPaths("a b c secret")
		})
	}
}
