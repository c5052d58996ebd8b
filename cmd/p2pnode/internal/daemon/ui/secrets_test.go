package ui

import (
	"slices"
	"testing"
)

func TestSecretPaths(t *testing.T) {
	got, err := secrets(t.Context(), struct{ Entries []folderEntry }{[]folderEntry{
		{Path: ".env"}, {Path: "a/.env.example"}, {Path: "a/.env", Folder: true}, {Path: "a/.env/python"}, {Path: "a/.git/HEAD"}, {},
		{Path: "deploy", Data: []byte("-----BEGIN PRIVATE KEY-----\n")},
	}})
	if want := []string{".env", "", "", "", "a/.git", "", "deploy"}; err != nil || !slices.Equal(got.Paths, want) {
		t.Errorf("got %q, %v; want %q", got.Paths, err, want)
	}
}
