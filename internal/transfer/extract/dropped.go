package extract

import (
	"iter"
	"path"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
)

// A history holds no names. So the files that a sender has delivered, and that its new version lacks, are found by listing
// the folders that it has delivered.

// A Trash takes files out of the folder dir, one after the other, until one fails. stage is the download's.
type Trash func(dir, stage string, files iter.Seq[Displaced], notes *Result) error

// A stray is a path on disk that the sender has delivered, and that the plan does not have.
type stray struct {
	at    string
	isDir bool
}

// strays returns them in depth-first order.
func (u *update) strays(steps []Step) (found []stray) {
	if u.target.lone != "" || u.target.absent || len(u.history.Paths) == 0 {
		return nil
	}
	planned := make(map[string]Step, len(steps))
	for _, s := range steps {
		planned[s.At] = s
	}

	var visit func(dir string)
	visit = func(dir string) {
		names := outdir.NamesIn(filepath.Join(u.target.dir, dir), 0)
		slices.Sort(names)
		for _, name := range names {
			at := path.Join(dir, name)
			s, isPlanned := planned[at]
			d, isDelivered := u.history.deliveryAt(at)
			mayMatter := (isPlanned && s.isDir()) || (!isPlanned && isDelivered)
			if !mayMatter {
				continue
			}

			switch _, info, err := u.target.Find(at); {
			case err != nil:
			case info.IsDir() && isPlanned:
				visit(at)
			case info.IsDir() && d.Folder:
				found = append(found, stray{at, true})
				visit(at)
			case !info.IsDir() && !isPlanned && !d.Folder && !d.Lone:
				found = append(found, stray{at, false})
			}
		}
	}
	visit("")
	return found
}

// drop reports the strays that the selection covers. With Options.Trash it removes those that are as they were delivered,
// unless the new version is incomplete.
func (u *update) drop(steps []Step, strays []stray) error {
	chooses, _ := u.o.Only.Compile() // the node has checked it
	strays = slices.DeleteFunc(slices.Clone(strays), func(s stray) bool { return chooses != nil && !chooses(s.at, s.isDir) })
	deletes := u.o.Trash != nil && !slices.ContainsFunc(steps, func(s Step) bool { return s.action == missing })

	var doomed []string
	for _, s := range strays {
		switch {
		case s.isDir:
		case deletes && u.isAsDelivered(s.at):
			doomed = append(doomed, s.at)
		default:
			u.done.Dropped = append(u.done.Dropped, s.at)
		}
	}

	if u.o.DryRun {
		for _, at := range doomed {
			u.done.Plan = append(u.done.Plan, Change{remove, at})
		}
		u.done.Deleted = len(doomed)
		return nil
	}
	if len(doomed) > 0 {
		if err := u.o.Trash(u.target.dir, u.stage.Stage, u.displaced(doomed), &u.done); err != nil {
			return err
		}
	}
	for _, s := range slices.Backward(strays) {
		if p, _, err := u.target.Find(s.at); deletes && s.isDir && err == nil {
			outdir.RemoveFolder(p) // if it is empty
		}
	}
	return nil
}

func (u *update) isAsDelivered(at string) bool {
	p, info, err := u.target.Find(at)
	if err != nil {
		return false
	}
	v := VersionOf(at, info, 0)
	if v.Size <= RereadSizeMax {
		v.Sum = Checksum(p, info, u.buf)
	}
	return u.history.delivered(at, v)
}

// displaced yields the files at paths, and counts those that the loop has got past.
func (u *update) displaced(paths []string) iter.Seq[Displaced] {
	return func(yield func(Displaced) bool) {
		for _, at := range paths {
			p, info, err := u.target.Find(at)
			if err != nil {
				continue // the user has removed it
			}
			restore := unlock(p)
			taken := yield(Displaced{At: at, Place: p, Info: info})
			restore()
			if !taken {
				return
			}
			u.done.Deleted++
			u.done.Trashed = append(u.done.Trashed, at)
		}
	}
}
