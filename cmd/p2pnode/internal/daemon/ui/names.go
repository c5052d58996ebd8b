package ui

import (
	"context"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
)

type pathList struct {
	Paths []string `json:"paths"`
}

// sensitive returns, for each file that share would warn about, its path or that of the folder that is the reason.
func sensitive(_ context.Context, files pathList) (pathList, error) {
	found := []string{}
	for _, path := range files.Paths {
		names := strings.Split(path, "/")
		for i, name := range names {
			if scan.IsSensitive(name, i < len(names)-1) {
				found = append(found, strings.Join(names[:i+1], "/"))
				break
			}
		}
	}
	return pathList{found}, nil
}
