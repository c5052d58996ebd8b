package broken_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/broken"
)

// TestCompile: the compiler finds none of the mistakes. Checking their types takes a tenth of the time to compile them.
func TestCompile(t *testing.T) {
	testbed.Long(t)
	m := load(t)
	for _, b := range broken.All() {
		if err := m.check(b); err != nil {
			t.Errorf("%s: %v", b.Name, err)
		}
	}
	e := broken.All()[0].Edits[0]
	e.Anchor, e.With = "\nimport (\n", "\nimport (\n\tunused \"fmt\"\n"
	if m.check(broken.Bug{Edits: []broken.Edit{e}}) == nil {
		t.Error("an unused import passes")
	}
}

// module holds the packages with mistakes and their dependencies, by import path.
type module map[string]*packages.Package

func load(t *testing.T) module {
	var dirs []string
	for _, b := range broken.All() {
		for _, e := range b.Edits {
			dirs = append(dirs, "./"+path.Dir(e.File))
		}
	}
	const mode = packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedExportFile
	all, err := packages.Load(&packages.Config{Context: t.Context(), Dir: root, Mode: mode}, dirs...)
	if err != nil {
		t.Fatal(err)
	}
	m := make(module)
	for p := range packages.Postorder(all) {
		m[p.PkgPath] = p
	}
	return m
}

const modulePath = "github.com/p2pnode/p2pnode"

// check type-checks the packages that a mistake changes.
func (m module) check(b broken.Bug) error {
	changed, err := b.Files(root)
	if err != nil {
		return err
	}
	c := &checker{module: m, changed: changed, set: token.NewFileSet(), checked: make(map[string]*types.Package)}
	c.compiled = importer.ForCompiler(c.set, "gc", func(name string) (io.ReadCloser, error) { return os.Open(m[name].ExportFile) })
	for name := range changed {
		if _, err := c.Import(path.Join(modulePath, path.Dir(name))); err != nil {
			return err
		}
	}
	return nil
}

// checker imports the module's packages from their changed source, and all others as they were compiled.
type checker struct {
	module   module
	changed  map[string][]byte // by path from the root
	set      *token.FileSet
	compiled types.Importer
	checked  map[string]*types.Package
}

func (c *checker) Import(name string) (_ *types.Package, err error) {
	dir, ours := strings.CutPrefix(name, modulePath+"/")
	if !ours {
		return c.compiled.Import(name)
	}
	if c.checked[name] != nil {
		return c.checked[name], nil
	}
	files, config := make([]*ast.File, len(c.module[name].GoFiles)), types.Config{Importer: c, IgnoreFuncBodies: true}
	for i, file := range c.module[name].GoFiles {
		var source any // nil is the file
		if text, ok := c.changed[path.Join(dir, filepath.Base(file))]; ok {
			source, config.IgnoreFuncBodies = text, false
		}
		if files[i], err = parser.ParseFile(c.set, file, source, parser.SkipObjectResolution); err != nil {
			return nil, err
		}
	}
	c.checked[name], err = config.Check(name, c.set, files, nil)
	return c.checked[name], err
}
