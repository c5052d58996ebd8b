package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
)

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
				return a.version()
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.running, a.command = true, cmd
			if out := cmd.Flags().Lookup("output"); out != nil {
				_ = out.Value.Set(config.ExpandHome(out.Value.String())) // a string flag takes any text
			}
			switch a.progress {
			case "auto", "plain", "none":
				return a.applyWait(cmd)
			}
			return usage("invalid --progress %q: use auto, plain or none", a.progress)
		},
	}
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	root.SetIn(a.stdin)
	f := root.PersistentFlags()
	f.StringVar(&a.repoFlag, "repo", "", "repo folder (default $"+repoVar+", or p2pnode in the user's data folder)")
	f.BoolVar(&a.json, "json", false, "print JSON, one object per line")
	f.BoolVarP(&a.quiet, "quiet", "q", false, "print only essential output, without progress")
	f.StringVar(&a.progress, "progress", "auto", "progress display: auto (a bar on a terminal), plain (periodic lines) or none")
	root.Flags().BoolVar(&version, "version", false, "print the p2pnode and Go versions")
	addCommands(root, a)
	root.SetHelpCommand(helpCommand())
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd("completion")
	root.SetFlagErrorFunc(flagError)
	explainArgs(root)
	addWaitFlags(root)
	addExamples(root)
	return root
}

// addCommands adds every command, in the groups that the help lists.
func addCommands(root *cobra.Command, a *app) {
	section := func(id, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = id
		}
		root.AddCommand(commands...)
	}
	section("send", "Send and receive files:", shareCommand(a), getCommand(a))
	section("transfers", "Manage transfers:", sharesCommand(a), downloadsCommand(a), limitCommand(a), uiCommand(a))
	section("content", "Publish and read content:", addCommand(a), catCommand(a), lsCommand(a), pinCommand(a), carCommand(a), nameCommand(a), keyCommand(a))
	section("documents", "Edit documents together:",
		slices.Concat([]*cobra.Command{docCommand(a)}, membersCommands(a), deviceCommands(a), keeperCommands(a))...)
	section("node", "Run a node:",
		initCommand(a), daemonCommand(a), stopCommand(a), statusCommand(a), idCommand(a), configCommand(a), relayCommand(a))
	section("network", "Find peers and content:", peersCommand(a), findCommand(a), provideCommand(a), offerCommand(a), offersCommand(a), pubsubCommand(a))
	section("repo", "Maintain the repo:", gcCommand(a), verifyCommand(a), backupCommand(a), restoreCommand(a), importKuboCommand(a))
	section("diagnose", "Troubleshoot:", doctorCommand(a), statCommand(a))
	root.AddCommand(demoCommand(a), versionCommand(a), manCommand())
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
