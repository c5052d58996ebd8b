package kubo

import (
	"fmt"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// CopyDenylists copies Kubo's denylists into a folder, and returns notes about them. A list that would keep the node
// from starting is a Problem. One whose name is taken gets another.
func (p *Plan) CopyDenylists(dir string) (notes []string, _ error) {
	for _, l := range p.from.Denylists() {
		var warnings []string
		if l.Err == nil {
			warnings, l.Err = p.checkDenylist(l.Data)
		}
		if l.Err != nil {
			p.problem(Problem{Kind: "denylist", Name: l.Path}, l.Err)
			continue
		}
		to, err := repodir.AddDenylist(filepath.Join(dir, l.Name), "kubo", l.Data)
		if err != nil {
			return notes, fmt.Errorf("copy the denylist %s: %w", l.Path, err)
		}
		if to == "" {
			continue
		}
		notes = append(notes, fmt.Sprintf("copied the denylist %s to %s; update that copy from now on", l.Path, to))
		for _, w := range warnings {
			notes = append(notes, to+": "+w)
		}
	}
	return notes, nil
}
