// Package external runs the programs that only the benchmarks need: Kubo and the go command.
package external

import (
	"context"
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// ModuleRoot returns the folder of the module that holds the current folder.
func ModuleRoot(ctx context.Context) (string, error) {
	out, err := process.Run(ctx, process.Command{Path: "go", Args: []string{"list", "-m", "-f", "{{.Dir}}"}})
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	return LastLine(out), nil
}

// LastLine is the last line of what a command has printed.
func LastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}
