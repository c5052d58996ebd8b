package cli

import (
	_ "embed"
	"strings"

	"github.com/spf13/cobra"
)

// exampleTexts have one paragraph per command: its path in brackets, then comments and shell
// lines. TestExamplesRun executes every shell line.
//
//go:embed examples.txt
var exampleTexts string

// parseExamples returns the indented Examples section of each command, by command path.
func parseExamples() map[string]string {
	sections := make(map[string]string)
	text := strings.ReplaceAll(exampleTexts, "\r\n", "\n") // a Windows checkout may convert line endings
	for paragraph := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		if header, body, ok := strings.Cut(paragraph, "\n"); ok {
			body = "  " + strings.ReplaceAll(body, "\n", "\n  ")
			sections[strings.Trim(header, "[]")] = strings.ReplaceAll(body, "\n  #", "\n\n  #")
		}
	}
	return sections
}

// addExamples gives every command its Examples section.
func addExamples(root *cobra.Command) {
	sections := parseExamples()
	for _, cmd := range allCommands(root) {
		cmd.Example = sections[shortPath(cmd)]
	}
}

// allCommands returns cmd and its descendants.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}
