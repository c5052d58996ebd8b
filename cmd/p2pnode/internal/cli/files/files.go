// Package files has the commands that send, fetch, publish and keep content.
package files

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
		shareCommand(a), getCommand(a), followCommand(a), sharesCommand(a), downloadsCommand(a), addCommand(a), catCommand(a),
		urlCommand(a), lsCommand(a), pinCommand(a), carCommand(a), nameCommand(a), keyCommand(a), foldersCommand(a), receiveCommand(a),
		mountCommand(a), diffCommand(a),
	}
}
