package cli

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

// parsedOnly returns the examples that TestExamplesRun must not execute, each with its reason.
func parsedOnly() map[string]string {
	return map[string]string{
		"p2pnode share --internet photos":     "contacts the public IPFS network",
		"p2pnode doc share notes --internet":  "contacts the public IPFS network",
		"p2pnode daemon --network ipfs":       "contacts the public IPFS network",
		"p2pnode share --port-mapping photos": "contacts the router",
		"p2pnode get --port-mapping TICKET":   "contacts the router",
		"p2pnode ui":                          "opens a browser",
		"p2pnode doc watch notes":             "never ends",
		"p2pnode workspace watch acme":        "never ends",
		"p2pnode doc changes notes":           "never ends",
		"p2pnode offers --follow":             "never ends",
		"p2pnode pubsub sub news":             "never ends",
		"p2pnode name resolve example.org":    "asks the DNS",
		"p2pnode share --live photos":         "never ends",
		"p2pnode follow TICKET maps":          "never ends",
		"p2pnode mount TICKET data":           "never ends",
		"p2pnode receive --web inbox":         "runs for a day",
		"p2pnode shares forget photos PEER":   "needs a lost follower; see copies.txt",
		"p2pnode share --live --once --name trip --wait-copies 2 --timeout 30m photos": "waits for followers; see copies.txt",
		"p2pnode folders run": "never ends",
		"p2pnode demo":        "never ends",
	}
}

func helpRoot() *cobra.Command { return newRoot(&env.Env{Stdout: io.Discard, Stderr: io.Discard}) }

// exampleLines returns the distinct shell lines in the Examples sections of the commands.
func exampleLines(commands ...*cobra.Command) []string {
	var lines []string
	for _, cmd := range commands {
		for line := range strings.Lines(cmd.Example) {
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") && !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// parseExample validates the flags and arguments of a shell line, and returns the path of its command.
func parseExample(t *testing.T, line string) string {
	t.Helper()
	call := regexp.MustCompile(`p2pnode ([^|<>]+)`).FindStringSubmatch(line)
	if call == nil {
		t.Fatalf("%s: does not run p2pnode", line)
	}
	cmd, args, err := helpRoot().Find(regexp.MustCompile(`'[^']*'|\S+`).FindAllString(call[1], -1))
	if err == nil {
		err = cmd.ParseFlags(args)
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return shortPath(cmd)
}

func TestEveryCommandHasExamples(t *testing.T) {
	unused := parseExamples()
	for _, cmd := range allCommands(helpRoot()) {
		path := shortPath(cmd)
		delete(unused, path)
		var shown []string
		for _, line := range exampleLines(cmd) {
			shown = append(shown, parseExample(t, line))
		}
		if len(shown) == 0 || !cmd.HasSubCommands() && !slices.Contains(shown, path) {
			t.Errorf("examples.txt has no example of %q", path)
		}
	}
	for path := range unused {
		t.Errorf("examples.txt has a section for the unknown command %q", path)
	}
	lines := exampleLines(allCommands(helpRoot())...)
	for line := range parsedOnly() {
		if !slices.Contains(lines, line) {
			t.Errorf("parsedOnly lists %q, which is not an example", line)
		}
	}
}
