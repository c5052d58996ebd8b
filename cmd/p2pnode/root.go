package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
)

// run is the program without the process around it. It returns the exit code.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return runIn(args, stdin, stdout, stderr, func(ctx context.Context, a *app) error {
		root := newRoot(a)
		root.SetArgs(negativeLast(args))
		return root.ExecuteContext(ctx)
	})
}

// newRoot makes the command with all its commands.
func newRoot(a *app) *cobra.Command {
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
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	root.SetIn(a.stdin)
	root.Flags().BoolVar(&version, "version", false, "print the p2pnode and Go versions")
	addCommands(root, a)
	root.SetHelpCommand(helpCommand())
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd("completion")
	explainArgs(root)
	a.AddFlags(root)
	addExamples(root)
	return root
}

// addCommands adds every command, in the groups that the help lists.
func addCommands(root *cobra.Command, a *app) {
	root.AddCommand(slices.Concat(filesAll(a), docAll(a), operateAll(a), peersAll(a), repoAll(a))...)
	root.AddCommand(versionCommand(a), manCommand())
	section := func(id, title string, names ...string) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, cmd := range root.Commands() {
			if slices.Contains(names, cmd.Name()) {
				cmd.GroupID = id
			}
		}
	}
	section("send", "Send and receive files:", "share", "get")
	section("transfers", "Manage transfers:", "shares", "downloads", "limit", "ui")
	section("content", "Publish and read content:", "add", "cat", "ls", "pin", "car", "name", "key")
	section("documents", "Edit documents together:", "doc", "card", "device", "keeper")
	section("node", "Run a node:", "init", "daemon", "stop", "status", "id", "config", "relay")
	section("network", "Find peers and content:", "peers", "find", "provide", "offer", "offers", "pubsub")
	section("repo", "Maintain the repo:", "gc", "verify", "backup", "restore", "import-kubo")
	section("diagnose", "Troubleshoot:", "doctor", "stat")
}

func unknownCommand(cmd *cobra.Command, name string) error {
	err := usage("unknown command %q", name)
	err.Hint = seeHelp(cmd)
	if near := nearest(cmd, name); near != "" {
		err.Hint = fmt.Sprintf("did you mean %q?", near)
	}
	return err
}

// synonyms maps the command names of other programs to the ones that do the same here.
func synonyms() map[string]string {
	return map[string]string{
		"send": "share", "upload": "share", "receive": "get", "download": "get", "fetch": "get",
		"start": "daemon", "run": "daemon", "serve": "daemon", "shutdown": "stop",
		"list": "ls", "ls": "list", "show": "get", "remove": "rm", "delete": "rm", "new": "create", "join": "open",
	}
}

// nearest returns the subcommand that name probably means: a synonym, an anagram, or a name one edit away.
// Names are too short to look further.
func nearest(cmd *cobra.Command, name string) string {
	letters := func(s string) string {
		b := []byte(s)
		slices.Sort(b)
		return string(b)
	}
	for _, c := range cmd.Commands() {
		if c.Name() == synonyms()[name] || letters(c.Name()) == letters(name) {
			return c.Name()
		}
	}
	cmd.SuggestionsMinimumDistance = 1
	if near := cmd.SuggestionsFor(name); len(near) > 0 {
		return near[0]
	}
	return ""
}

// shortPath is the path of a command without the program.
func shortPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

func seeHelp(cmd *cobra.Command) string { return "see " + cmd.CommandPath() + " --help" }

// helpCommand is cobra's, but knows what it does not know.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command",
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 && about.HasSubCommands() {
				return unknownCommand(about, rest[0])
			}
			about.InitDefaultHelpFlag()
			return about.Help()
		},
	}
}

// explainArgs has every command say what it misses, by the words of its own
// usage, and has groups refuse what is none of their commands.
func explainArgs(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		explainArgs(cmd)
		if cmd.RunE == nil && cmd.Run == nil {
			cmd.RunE, cmd.Args = needCommand, nil
			continue
		}
		check := cmd.Args
		if check == nil {
			continue
		}
		if cmd.ValidArgsFunction == nil {
			cmd.ValidArgsFunction = completeArgs
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if check(cmd, args) == nil {
				return nil
			}
			_, wants, _ := strings.Cut(cmd.Use, " ")
			wants, _, _ = strings.Cut(wants, " [")
			words := strings.Fields(wants)
			var err *control.Error
			if len(args) > len(words) {
				err = usage("%s: unexpected argument %q", shortPath(cmd), args[len(words)])
			} else {
				err = usage("%s: missing %s", shortPath(cmd), strings.Join(words[len(args):], " "))
			}
			err.Hint = "usage: " + cmd.CommandPath() + strings.TrimPrefix(cmd.Use, cmd.Name()) + "; " + seeHelp(cmd)
			return err
		}
	}
}

// completeArgs offers what a shell can complete: files where the usage names
// such, the keys of the configuration, and nothing for what is a CID.
func completeArgs(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	switch {
	case strings.Contains(cmd.Use, "PATH") || strings.Contains(cmd.Use, "FILE"):
		return nil, cobra.ShellCompDirectiveDefault
	case strings.Contains(cmd.Use, "KEY") && len(args) == 0:
		var keys []string
		for _, s := range config.Default().Settings() {
			keys = append(keys, s.Key+"\t"+s.Doc)
		}
		return keys, cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// needCommand runs a command that only holds others.
func needCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	err := usage("%s: missing subcommand", shortPath(cmd))
	err.Hint = seeHelp(cmd)
	return err
}

// group is a command that only holds others.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	cmd.AddCommand(commands...)
	return cmd
}

// filesAll returns the commands of this package.
func filesAll(a *app) []*cobra.Command {
	return []*cobra.Command{
		shareCommand(a), getCommand(a), sharesCommand(a), downloadsCommand(a), addCommand(a), catCommand(a),
		lsCommand(a), pinCommand(a), carCommand(a), nameCommand(a), keyCommand(a),
	}
}

// docAll returns the commands of this package.
func docAll(a *app) []*cobra.Command {
	return slices.Concat([]*cobra.Command{docCommand(a)}, membersCommands(a), deviceCommands(a), keeperCommands(a))
}

// operateAll returns the commands of this package.
func operateAll(a *app) []*cobra.Command {
	return []*cobra.Command{
		initCommand(a), daemonCommand(a), stopCommand(a), statusCommand(a), idCommand(a), statCommand(a),
		configCommand(a), relayCommand(a), limitCommand(a), uiCommand(a), demoCommand(a),
	}
}

// peersAll returns the commands of this package.
func peersAll(a *app) []*cobra.Command {
	return []*cobra.Command{
		peersCommand(a), findCommand(a), provideCommand(a), offerCommand(a), offersCommand(a), pubsubCommand(a),
		doctorCommand(a),
	}
}

// repoAll returns the commands of this package.
func repoAll(a *app) []*cobra.Command {
	return []*cobra.Command{
		gcCommand(a), verifyCommand(a), backupCommand(a), restoreCommand(a), importKuboCommand(a),
	}
}
