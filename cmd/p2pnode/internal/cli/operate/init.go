package operate

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/node"
)

func initCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "init",
		Short:       "Create a repo if none exists",
		Args:        cobra.NoArgs,
		Annotations: env.Writes(),
		RunE: func(*cobra.Command, []string) error {
			dir, err := a.Repo()
			if err != nil {
				return err
			}
			made, err := node.Init(dir)
			if err != nil {
				return err
			}
			a.WarnIfExposed(filepath.Join(dir, "key"))
			return a.Result(struct {
				Repo string `json:"repo"`
				Made bool   `json:"made"`
			}{dir, made}, func() error {
				if !made {
					a.Note("the repo already exists")
				}
				return a.Println(dir)
			})
		},
	}
}
