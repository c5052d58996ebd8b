package extract

import (
	"path"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// change applies prepared steps and deletions in the order that suits a reader of the folder. A changed file, such as an
// index, may name new files, and its older copy may name deleted ones. So new files come first, and deletions last.
func (w *writer) change(steps []Step, deletions []string) error {
	obstacles, others := splitDeletions(steps, deletions)
	if err := w.deleteAll(obstacles); err != nil {
		return err
	}

	var changed []*Step
	err := w.each(steps, func(s *Step) error {
		if s.isDir() || s.action == create || s.action == unchanged {
			return w.commit(s)
		}
		changed = append(changed, s)
		return nil
	})
	if err != nil {
		return err
	}

	for _, s := range changed {
		err := w.o.Fault()
		if err == nil {
			err = w.commit(s)
		}
		if err != nil {
			return w.target.failure(s.At, err)
		}
	}
	return w.deleteAll(others)
}

// splitDeletions picks the paths that cannot wait: a step writes their name or that of a folder above them, or a name
// that the volume may not tell from it. Both lists keep their order.
func splitDeletions(steps []Step, deletions []string) (obstacles, others []string) {
	if len(deletions) == 0 {
		return nil, nil
	}
	written := make(map[string]bool)
	for _, s := range steps {
		if s.writes() {
			written[filename.Fold(s.At)] = true
		}
	}

	for _, at := range deletions {
		above := at
		for above != "." && !written[filename.Fold(above)] {
			above = path.Dir(above)
		}
		if above == "." {
			others = append(others, at)
		} else {
			obstacles = append(obstacles, at)
		}
	}
	return obstacles, others
}

// Chmods reports whether the step changes the mode of an existing file, which its hard links then have too.
func (s Step) Chmods() bool { return s.action == chmod }
