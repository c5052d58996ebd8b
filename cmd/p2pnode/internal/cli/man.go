package cli

import (
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

// manCommand is a hidden command for packagers.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:         "man DIR",
		Short:       "Write manual pages to a folder",
		Args:        cobra.ExactArgs(1),
		Hidden:      true,
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true
			return doc.GenManTree(root, &doc.GenManHeader{Title: "P2PNODE", Section: "1", Source: "p2pnode"}, args[0])
		},
	}
}
