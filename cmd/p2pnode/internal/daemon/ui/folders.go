package ui

import (
	"context"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
)

// liveFolders only reads. Resuming a folder consents to its path and its command, which a page must not do.
type liveFolders struct{ repo string }

type folderReports struct {
	Folders []folders.Report `json:"folders,omitempty"`
}

func (l liveFolders) list(ctx context.Context, _ struct{}) (folderReports, error) {
	reports, err := folders.List{Repo: l.repo}.Reports(ctx)
	return folderReports{reports}, err
}
