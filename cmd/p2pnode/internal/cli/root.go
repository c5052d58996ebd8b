// Package cli is the command line. It assembles the commands of five tasks, each a package whose files are named for
// their commands: files, doc, operate, peers and repo. Package env has the code that they share.
//
// Most commands call the control API: over the socket of a running daemon, or in memory on the repo if none runs.
//
// Invariant: standard output carries only data, and the exit code gives the class of a failure (env/errors.go). Names
// from peers are checked before they reach the terminal or the file system.
package cli

import (
	"context"
	"io"
	"os"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/doc"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/files"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/operate"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/peers"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/repo"
)

// Main runs the program and exits.
func Main() {
	args := env.TakeArgs()
	undo := env.AdaptProcess()
	stderr := env.NewOutlet(os.Stderr)
	env.EscapeLibraryLogs(stderr)
	env.LimitMemory()
	code := run(args, os.Stdin, os.Stdout, stderr)
	undo()
	os.Exit(code)
}

// run is the program without the process around it. It returns the exit code.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return env.Run(args, stdin, stdout, stderr, func(ctx context.Context, a *env.Env) error {
		root := newRoot(a)
		root.SetArgs(negativeLast(args))
		return root.ExecuteContext(ctx)
	})
}

// newRoot builds the tree of commands.
func newRoot(a *env.Env) *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:   "p2pnode",
		Short: "Share files and documents peer to peer",
		Long: "p2pnode shares files and documents directly between peers, and verifies all content by its hash.\n\n" +
			"  p2pnode share PATH    print a ticket and serve the file or directory\n" +
			"  p2pnode get TICKET    download it on another machine",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs,
		Annotations:   env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0:
				return unknownCommand(cmd, args[0])
			case version:
				return printVersion(a)
			}
			return cmd.Help()
		},
		PersistentPreRunE: a.Begin,
	}

	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.SetIn(a.Stdin)
	root.Flags().BoolVar(&version, "version", false, "print the p2pnode and Go versions")

	addCommands(root, a)
	root.SetHelpCommand(helpCommand())
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd("completion")

	// These walk the tree, so it must be complete.
	explainArgs(root)
	a.AddFlags(root)
	addExamples(root)
	showSwitchesPlainly(root)
	return root
}

// addCommands adds every command, in the groups that the help lists.
func addCommands(root *cobra.Command, a *env.Env) {
	root.AddCommand(slices.Concat(files.Commands(a), doc.Commands(a), operate.Commands(a), peers.Commands(a), repo.Commands(a))...)
	root.AddCommand(versionCommand(a), manCommand())
	section := func(id, title string, names ...string) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, cmd := range root.Commands() {
			if slices.Contains(names, cmd.Name()) {
				cmd.GroupID = id
			}
		}
	}
	section("send", "Send and receive files:", "share", "get", "receive", "follow")
	section("transfers", "Manage transfers:", "shares", "folders", "downloads", "limit", "ui")
	section("content", "Publish and read content:", "add", "cat", "ls", "diff", "mount", "pin", "car", "name", "key")
	section("documents", "Edit documents together:", "doc", "workspace", "card", "device", "keeper")
	section("node", "Run a node:", "init", "daemon", "stop", "status", "id", "config", "relay")
	section("network", "Find peers and content:", "peers", "peering", "find", "provide", "offer", "offers", "pubsub")
	section("repo", "Maintain the repo:", "gc", "verify", "backup", "restore", "import-kubo")
	section("diagnose", "Troubleshoot:", "doctor", "stat", "pprof")
}

// negativeLast moves a negative number among the arguments of doc set to the end, behind --, so that it is not parsed
// as a flag. The number can only be the value, which is the last argument anyway.
func negativeLast(args []string) []string {
	set := slices.Index(args, "set")
	if set < 1 || args[set-1] != "doc" || slices.Contains(args, "--") {
		return args
	}
	negative := regexp.MustCompile(`^-\.?[0-9]`)
	at := slices.IndexFunc(args, negative.MatchString)
	if at < set {
		return args
	}
	return append(slices.Concat(args[:at], args[at+1:]), "--", args[at])
}
