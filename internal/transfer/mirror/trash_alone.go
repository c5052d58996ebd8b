package mirror

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// Trash returns extract.Options.Trash for a folder that no mirror follows. Its trash has the place, the limit and the
// time of a mirror's, but is emptied only by the next call. notes is Options.TrashNotes.
func Trash(notes string) extract.Trash {
	return func(dir, stage string, files iter.Seq[extract.Displaced], done *extract.Result) error {
		m := &Mirror{o: Options{TrashNotes: notes}, dir: dir, state: stage} // the stage shows whose folders are the user's
		if err := m.placeAlone(); err != nil {
			return fmt.Errorf("make a trash for %s: %w", dir, err)
		}
		m.state = m.shelves
		done.Trash = m.shelf(trashName)

		m.expire(done)
		defer m.trim(done)
		for file := range files {
			if err := m.shelve(file, done); err != nil {
				return fmt.Errorf("move %s to the trash: %w", filepath.Join(dir, file.At), err)
			}
		}
		return nil
	}
}

// placeAlone finds or makes the shelves of a folder without a state.
func (m *Mirror) placeAlone() error {
	above, inside := filepath.Dir(m.dir), filepath.Join(m.dir, StateName)
	if found := slices.Concat(m.findSecret(inside, insidePrefix), m.findSecret(above, besidePrefix(m.dir))); len(found) > 0 {
		m.shelves = found[0]
		return nil
	}

	m.shelves = withSecret(above, besidePrefix(m.dir))
	if m.reachesBeside() && m.makeBeside() == nil {
		return nil
	}

	_ = os.Mkdir(inside, 0o700) // it may exist
	if !m.isOwnFolder(inside) { // a sender may have made it a link
		return &extract.TargetError{Path: inside}
	}
	m.shelves = withSecret(inside, insidePrefix)
	return m.makeBeside()
}
