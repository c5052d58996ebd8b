package extract

import (
	"path/filepath"
	"strings"
	"testing"
)

// spell replaces C by a composed letter, D by the decomposed one, and M by a direction mark.
func spell(text string) string {
	return strings.NewReplacer("C", "\u00e4", "D", "a\u0308", "M", "\u200f").Replace(text)
}

func TestALookalikeIsTheOlderCopy(t *testing.T) {
	for name, c := range map[string]struct {
		disk, tree, want string
		existing         Policy
	}{
		"a changed file":      {disk: "D=old", tree: "C=new", want: "D=new"},
		"an unchanged file":   {disk: "C=same", tree: "D=same", want: "C=same"},
		"a folder":            {disk: "D/a=old D/C=same D/mine=1", tree: "C/a=new C/D=same C/b=2", want: "D/a=new D/C=same D/b=2 D/mine=1"},
		"direction marks":     {disk: "Ma=old b=old", tree: "a=new Mb=new", want: "Ma=new b=new"},
		"a kept file":         {disk: "D=old", tree: "C=new", want: "D=old D.p2pnode-new=new", existing: KeepBoth},
		"a skipped file":      {disk: "D=old", tree: "C=new", want: "D=old", existing: Skip},
		"both on the disk":    {disk: "C=old D=mine", tree: "C=new", want: "C=new D=mine"},
		"twins":               {disk: "D=old", tree: "C=one D=two", want: "C=one D=two"},
		"equal twins":         {disk: "D=same", tree: "C=same D=same", want: "C=same D=same"},
		"equal twin folders":  {disk: "D/a=same", tree: "C/a=same D/a=same", want: "C/a=same D/a=same"},
		"skipped twins":       {disk: "D=old", tree: "C=one D=two", want: "D=old", existing: Skip},
		"dots between marks":  {disk: "a/b=old", tree: "a/M../c=new a/M=new", want: "a/b=old a/M../c=new a/M=new"},
		"another letter case": {disk: "xD=old", tree: "XC=new", want: "xD=old XC=new"},
	} {
		t.Run(name, func(t *testing.T) {
			eachWay(t, func(t *testing.T, d download, out string) {
				for at, text := range treeOf(spell(c.disk)) {
					put(out, at, string(text))
				}
				o := Options{Existing: c.existing}
				o.Began = begin(out)
				done := ok(d.run(t, treeOf(spell(c.tree)), out, o))
				if len(done.Kept) > 0 {
					ok(0, RemoveStage(StagesIn(out)[0].Stage))
				}
				wantContent(t, out, treeOf(spell(c.want)))
			})
		})
	}
}

func TestASingleFileTakesTheNameOfItsLookalike(t *testing.T) {
	out := t.TempDir()
	put(out, spell("D"), "old")
	if got := Fit(out, spell("C")); got != spell("D") {
		t.Errorf("the name is %+q", got)
	}

	o := Options{Name: spell("C")}
	o.Began = begin(out)
	done := ok(To(out, archiveOf(t, entry{name: ".", text: "new"}), o))
	if wantContent(t, out, treeOf(spell("D=new"))); done.Out != filepath.Join(out, spell("D")) {
		t.Errorf("the file is said to be at %+q", done.Out)
	}
}

func TestAMirrorKeepsTheNameOfALookalike(t *testing.T) {
	f := newFollower(t)
	put(f.out, spell("D/a"), "1")
	f.sync(treeOf(spell("C/a=1 C/b=2 xC=3")))
	f.want(spell("D/a=1 D/b=2 xC=3"))

	f.restart()
	f.sync(treeOf(spell("C/a=1 C/b=4 xD=3")))
	f.want(spell("D/a=1 D/b=4 xD=3 trash:D/b=2 trash:xC=3"))

	f.sync(treeOf(spell("C/a=1 C/b=4 D/a=5 xD=3")))
	if got := f.contents(spell("C/")); len(got) != 2 || f.contents(spell("D/"))[spell("D/a")] != "5" {
		t.Errorf("with a twin, the folder has %q", f.contents(""))
	}
}
