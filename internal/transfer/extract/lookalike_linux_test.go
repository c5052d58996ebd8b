package extract

import (
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func TestALookalikeIsTheOlderCopy(t *testing.T) {
	for name, c := range map[string]struct {
		disk, tree, want string
		existing         Policy
	}{
		"a changed file":      {disk: "D=old", tree: "C=new", want: "D=new", existing: Replace},
		"an unchanged file":   {disk: "C=same", tree: "D=same", want: "C=same", existing: Replace},
		"a folder":            {disk: "D/a=old D/C=same D/mine=1", tree: "C/a=new C/D=same C/b=2", want: "D/a=new D/C=same D/b=2 D/mine=1", existing: Replace},
		"direction marks":     {disk: "Ma=old b=old", tree: "a=new Mb=new", want: "Ma=new b=new", existing: Replace},
		"the user's file":     {disk: "D=old", tree: "C=new", want: "D=new D.p2pnode-old=old", existing: Update},
		"a skipped file":      {disk: "D=old", tree: "C=new", want: "D=old", existing: Skip},
		"both on the disk":    {disk: "C=old D=mine", tree: "C=new", want: "C=new D=mine", existing: Replace},
		"twins":               {disk: "D=old", tree: "C=one D=two", want: "C=one D=two", existing: Replace},
		"equal twins":         {disk: "D=same", tree: "C=same D=same", want: "C=same D=same", existing: Replace},
		"equal twin folders":  {disk: "D/a=same", tree: "C/a=same D/a=same", want: "C/a=same D/a=same", existing: Replace},
		"skipped twins":       {disk: "D=old", tree: "C=one D=two", want: "D=old", existing: Skip},
		"dots between marks":  {disk: "a/b=old", tree: "a/M../c=new a/M=new", want: "a/b=old a/M../c=new a/M=new", existing: Replace},
		"another letter case": {disk: "xD=old", tree: "XC=new", want: "xD=old XC=new", existing: Replace},
	} {
		t.Run(name, func(t *testing.T) {
			eachWay(t, func(t *testing.T, d download, out string) {
				for at, text := range transfertest.TreeOf(transfertest.Spell(c.disk)) {
					transfertest.Put(out, at, string(text))
				}
				o := Options{Existing: c.existing}
				o.Began = transfertest.Begin(out)
				must.Get(d.run(t, transfertest.TreeOf(transfertest.Spell(c.tree)), out, o))
				wantContent(t, out, transfertest.TreeOf(transfertest.Spell(c.want)))
			})
		})
	}
}

func TestASingleFileTakesTheNameOfItsLookalike(t *testing.T) {
	out := t.TempDir()
	transfertest.Put(out, transfertest.Spell("D"), "old")
	if got := naming.Fit(out, transfertest.Spell("C")); got != transfertest.Spell("D") {
		t.Errorf("the name is %+q", got)
	}

	o := Options{Existing: Replace, Name: transfertest.Spell("C")}
	o.Began = transfertest.Begin(out)
	done := must.Get(FromTar(out, archiveOf(t, entry{name: ".", text: "new"}), o))
	if wantContent(t, out, transfertest.TreeOf(transfertest.Spell("D=new"))); done.Out != filepath.Join(out, transfertest.Spell("D")) {
		t.Errorf("the file is said to be at %+q", done.Out)
	}
}
