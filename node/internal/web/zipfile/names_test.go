package zipfile

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

func TestZipHasNoNameTwice(t *testing.T) {
	other := func(name string) string { return "/" + naming.Substitute(name, 0) }
	names := newZipNames("top")
	for _, c := range [][2]string{
		{"", ""},
		{other("x:")[1:], other("x:")}, {"x:", "/" + naming.Substitute("x:", 1)},
		{"10:30", other("10:30")}, {"10_30", "/10_30"}, {"10|30", other("10|30")},
		{"A", "/A"}, {"a", other("a")}, {"a/A", other("a") + "/A"}, {"a/A/b", other("a") + "/A/b"}, {"a.", other("a.")},
		{"e\u0301", "/e\u0301"}, {"é", other("é")},
	} {
		if got := names.next(c[0]); got != "top"+c[1] {
			t.Errorf("%q is stored as %q, want %q", c[0], got, "top"+c[1])
		}
	}
}
