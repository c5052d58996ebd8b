package ui

import (
	"slices"
	"testing"
)

func TestSensitivePaths(t *testing.T) {
	got, err := sensitive(t.Context(), pathList{[]string{".env", "a/.env.local", "a/.env.example", "a/.env/python", "a/.git/HEAD", "", "b"}})
	if want := []string{".env", "a/.env.local", "a/.git"}; err != nil || !slices.Equal(got.Paths, want) {
		t.Errorf("got %q, %v; want %q", got.Paths, err, want)
	}
}
