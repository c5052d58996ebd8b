package ui

import (
	"context"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
)

// folderEntry is a file or folder below one that the user has dropped.
type folderEntry struct {
	Path   string `json:"path"`
	Folder bool   `json:"folder"`
	Data   []byte `json:"data"` // of a file up to scan.SecretSizeMax
}

type pathList struct {
	Paths []string `json:"paths"`
}

// secrets returns, for each entry, the path for which add would leave it out: its own, or that of a folder above it.
// The path is empty for an entry that add would take.
func secrets(_ context.Context, in struct{ Entries []folderEntry }) (pathList, error) {
	found := make([]string, len(in.Entries))
	for i, e := range in.Entries {
		found[i] = e.secretPath()
	}
	return pathList{found}, nil
}

func (e folderEntry) secretPath() string {
	names := strings.Split(e.Path, "/")
	for i, name := range names {
		if scan.SecretByName(name, e.Folder || i < len(names)-1) != "" {
			return strings.Join(names[:i+1], "/")
		}
	}
	if scan.SecretIn(e.Data) != "" {
		return e.Path
	}
	return ""
}
