// Package repo has the commands that maintain a repo, or fill it from another.
package repo

import (
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

// app is the environment of these commands.
type app struct{ *env.Env }

// Commands returns the commands of this package.
func Commands(e *env.Env) []*cobra.Command {
	a := &app{e}
	return []*cobra.Command{
		gcCommand(a), verifyCommand(a), backupCommand(a), restoreCommand(a), importKuboCommand(a),
	}
}
