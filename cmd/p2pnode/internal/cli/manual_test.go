package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/internal/testbed/doctable"
)

func TestManualTable(t *testing.T) {
	rows := [][]string{{"command", "purpose", "flags"}}
	for _, cmd := range allCommands(helpRoot())[1:] {
		if !cmd.Hidden && cmd.Parent().Name() != "completion" {
			usage := shortPath(cmd) + strings.TrimPrefix(cmd.Use, cmd.Name())
			var flags []string
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && usage != "daemon" { // its flags are the table of settings
					flags = append(flags, doctable.Code("--"+f.Name))
				}
			})
			rows = append(rows, []string{doctable.Code(usage), cmd.Short, strings.Join(flags, " ")})
		}
	}
	doctable.Check(t, "../../../../docs/reference/cli.md", "commands", rows)
}
