package cli

import (
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
)

func versionCommand(a *env.Env) *cobra.Command {
	return &cobra.Command{
		Use:         "version",
		Short:       "Print the p2pnode and Go versions",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE:        func(*cobra.Command, []string) error { return printVersion(a) },
	}
}

func printVersion(a *env.Env) error {
	b := version.Current()
	return a.Result(b, func() error {
		line := []string{"p2pnode", b.Version}
		if b.Revision != "" {
			line = append(line, b.Revision)
		}
		return a.Println(append(line, b.Go, b.Platform)...)
	})
}
