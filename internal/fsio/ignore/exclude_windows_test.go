package ignore

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestExcludeAsTypedOnWindows(t *testing.T) {
	abs, _ := filepath.Abs("project")
	for _, c := range []struct{ root, pattern, path string }{
		{`.\project`, `.\project\secret`, "secret"},
		{`project\`, `project\secret\`, "secret"},
		{`project`, `.\a\secret`, "a/secret"},
		{`project`, `**\a\*.key`, "b/a/x.KEY"},
		{`Project`, `.\PROJECT\äpfel`, "Äpfel"},
		{`project`, `'*.log'`, "a/x.log"},
		{`project`, `.\project\[old]`, "[old]"},
		{`project`, ".\\project\\`[old`]", "[old]"},
		{`project`, `[0-9]`, "7"},
		{`project`, abs + `\secret`, "secret"},
		{`project`, abs[2:] + `\secret`, "secret"},
		{abs, `.\project\secret`, "secret"},
		{`E:\`, `e:\secret`, "secret"},
		{`E:\`, `other`, "$Recycle.Bin"},
		{`E:\`, `other`, "System Volume Information"},
		{`\\nas\photos`, `\\nas\photos\secret`, "secret"},
		{`\\nas\photos\`, `\\NAS\photos\secret`, "secret"},
	} {
		r, err := Open(c.root, Options{Exclude: []string{c.pattern}}.Rooted(c.root))
		names := strings.Split(c.path, "/")
		for _, name := range names[:len(names)-1] {
			r, _ = r.Enter(name)
		}
		if err != nil || !r.Excludes(names[len(names)-1], true) || r.Excludes("readme", true) {
			t.Errorf("%s --exclude %s does not leave out just %s: %v", c.root, c.pattern, c.path, err)
		}
	}
}
