package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
)

func unknownCommand(cmd *cobra.Command, name string) error {
	err := env.Usage("unknown command %q", name)
	err.Hint = env.SeeHelp(cmd)
	if near := nearest(cmd, name); near != "" {
		err.Hint = fmt.Sprintf("did you mean %q?", near)
	}
	return err
}

// synonyms maps the command names of other programs to the ones that do the same here.
func synonyms() map[string]string {
	return map[string]string{
		"send": "share", "upload": "share", "download": "get", "fetch": "get",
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

// helpCommand replaces cobra's help command with one that fails for an unknown command.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:         "help [COMMAND]",
		Short:       "Show help for a command",
		Annotations: env.Reads(),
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

// explainArgs rewrites the argument errors of all commands below parent, so that they name the missing or unexpected
// argument. It also makes groups refuse unknown subcommands, and adds shell completion.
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
			refusal := check(cmd, args)
			if refusal == nil || errors.As(refusal, new(*control.Error)) { // the command has explained it
				return refusal
			}

			// The required arguments are the words of the usage between the name and the first bracket: REF in "get REF
			// [-o OUT]".
			_, wants, _ := strings.Cut(cmd.Use, " ")
			wants, _, _ = strings.Cut(wants, " [")
			words := strings.Fields(wants)

			var err *control.Error
			if len(args) > len(words) {
				err = env.Usage("%s: unexpected argument %q", shortPath(cmd), args[len(words)])
			} else {
				err = env.Usage("%s: missing %s", shortPath(cmd), strings.Join(words[len(args):], " "))
			}
			err.Hint = "usage: " + cmd.CommandPath() + strings.TrimPrefix(cmd.Use, cmd.Name()) + "; " + env.SeeHelp(cmd)
			return err
		}
	}
}

// completeArgs tells a shell how to complete an argument: with files if the usage names a PATH or FILE, with the
// configuration's keys for a KEY, and otherwise not at all.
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

// needCommand is the RunE of a group. It runs only if the subcommand is missing or unknown.
func needCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	err := env.Usage("%s: missing subcommand", shortPath(cmd))
	err.Hint = env.SeeHelp(cmd)
	return err
}
