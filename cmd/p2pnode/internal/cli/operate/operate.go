// Package operate has the commands that create, run, configure and observe a node.
package operate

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
		initCommand(a), daemonCommand(a), stopCommand(a), statusCommand(a), idCommand(a), statCommand(a),
		configCommand(a), relayCommand(a), peeringCommand(a), limitCommand(a), uiCommand(a), demoCommand(a), pprofCommand(a),
	}
}
