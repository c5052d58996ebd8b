package kubo

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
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
		to := filepath.Join(dir, l.Name)
		if here, err := os.ReadFile(to); err == nil && bytes.Equal(here, l.Data) {
			continue
		} else if err == nil {
			to = fmt.Sprintf("%s-kubo-%.4x.deny", strings.TrimSuffix(to, ".deny"), sha256.Sum256(l.Data))
		}
		err := os.MkdirAll(filepath.Dir(to), 0o755)
		if err == nil {
			err = outfile.Write(to, l.Data, outfile.Options{FolderOwner: true})
		}
		if err != nil {
			return notes, fmt.Errorf("copy the denylist %s: %w", l.Path, err)
		}
		notes = append(notes, fmt.Sprintf("copied the denylist %s to %s; update that copy from now on", l.Path, to))
		for _, w := range warnings {
			notes = append(notes, to+": "+w)
		}
	}
	return notes, nil
}
