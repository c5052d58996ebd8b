package env

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/internal/base/quantity"
)

// AddFlags defines the flags that every command has, and --wait. Call it when root has all its commands.
func (a *Env) AddFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&a.repoFlag, "repo", "", "repo folder (default $"+RepoVar+", or p2pnode in the user's data folder)")
	f.BoolVar(&a.JSON, "json", false, "print JSON, one object per line")
	f.BoolVarP(&a.Quiet, "quiet", "q", false, "print only essential output, without progress")
	f.StringVar(&a.progress, "progress", "auto", "progress display: auto (a bar on a terminal), plain (periodic lines) or none")
	root.SetFlagErrorFunc(flagError)
	addWaitFlags(root)
	expandArguments(root)
}

// Begin applies the global flags. It runs after the command line is parsed, and before the command.
func (a *Env) Begin(cmd *cobra.Command, _ []string) error {
	a.running, a.command = true, cmd
	if cmd.Annotations[effectKey] == serves {
		a.OutliveReaders()
	}
	if out := cmd.Flags().Lookup("output"); out != nil {
		_ = out.Value.Set(config.ExpandHome(out.Value.String())) // a string flag takes any text
	}
	switch a.progress {
	case "auto", "plain", "none":
		return a.applyWait(cmd)
	}
	return Usage("invalid --progress %q: use auto, plain or none", a.progress)
}

// DurationFlag is a flag for a length of time, which may be in days or weeks.
type DurationFlag time.Duration

func (d *DurationFlag) Type() string { return "duration" }

func (d *DurationFlag) String() string {
	if *d == 0 {
		return "0" // which the help omits as a default
	}
	return time.Duration(*d).String()
}

func (d *DurationFlag) Set(text string) error {
	parsed, err := quantity.Duration(text)
	*d = DurationFlag(parsed)
	return err
}

// SizeFlag is a flag for a number of bytes, with or without a unit.
type SizeFlag int64

func (s *SizeFlag) Type() string { return "size" }

func (s *SizeFlag) String() string { return strconv.FormatInt(max(0, int64(*s)), 10) }

func (s *SizeFlag) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64) // Go's literals, such as 0x1000; but 010 is ten
	if err != nil || n < 0 || strings.Trim(text, "0123456789") == "" {
		n, err = quantity.Size(text)
	}
	*s = SizeFlag(n)
	return err
}

// SeeHelp returns the hint that points to a command's help.
func SeeHelp(cmd *cobra.Command) string { return "see " + cmd.CommandPath() + " --help" }

// Group is a command that only holds others.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	cmd.AddCommand(commands...)
	return cmd
}

// TimeoutFlag is the flag of every command that may search the network.
func TimeoutFlag(f *pflag.FlagSet, d *time.Duration) {
	f.Var((*DurationFlag)(d), "timeout", "give up after this long, such as 30s (default: when the search ends without a provider)")
}
