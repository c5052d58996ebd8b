package scan

import (
	"slices"
	"testing"
)

func TestDistinct(t *testing.T) {
	got := Distinct([]string{"x.txt", "x.txt", "x (2).txt", "X.TXT", ".env", ".env", "a.tar.gz", "a.tar.gz", "d", "d"})
	want := []string{"x.txt", "x (3).txt", "x (2).txt", "X (4).TXT", ".env", ".env (2)", "a.tar.gz", "a (2).tar.gz", "d", "d (2)"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
