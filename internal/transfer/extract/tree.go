package extract

import (
	"fmt"
	"path"

	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A small DAG can name billions of files, and the plan holds them all.
const (
	entriesMax   = 10_000_000
	pathBytesMax = 1 << 30
)

// A checker admits the entries below the root of a stranger's tree, in depth-first order.
type checker struct {
	open           []checkedFolder
	entries, bytes int
}

type checkedFolder struct {
	prefix string
	names  map[string]bool
}

func newChecker() *checker { return &checker{open: []checkedFolder{{names: make(map[string]bool)}}} }

// admit checks that e is a new entry of an open folder, with a name that a file can have.
func (c *checker) admit(e *assemble.Entry) error {
	at := string(e.Path)
	c.entries++
	c.bytes += len(at) + len(e.Target)
	if c.entries > entriesMax || c.bytes > pathBytesMax {
		return fmt.Errorf("extract: more than %d entries, or %d bytes of paths; get the subfolders singly", entriesMax, pathBytesMax)
	}

	// In depth-first order, the folders that are not above this entry are finished.
	prefix, name := path.Split(at)
	for len(c.open) > 0 && c.open[len(c.open)-1].prefix != prefix {
		c.open = c.open[:len(c.open)-1]
	}
	switch err := naming.CheckEntry(name); {
	case len(c.open) == 0:
		return &NameError{Path: at, What: "entry without a parent folder"}
	case err != nil:
		return &NameError{Path: at, What: err.Error()}
	case c.open[len(c.open)-1].names[name]:
		return &NameError{Path: at, What: "duplicate entry name"}
	case e.Type == unixfs.TypeDir && len(c.open) >= unixfs.DirDepthMax:
		return &NameError{Path: at, What: fmt.Sprintf("more than %d nested folders", unixfs.DirDepthMax)}
	}

	c.open[len(c.open)-1].names[name] = true
	if e.Type == unixfs.TypeDir {
		c.open = append(c.open, checkedFolder{at + "/", make(map[string]bool)})
	}
	return nil
}
