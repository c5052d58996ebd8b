package env

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/node"
)

// An Effect declares what a command does to its repo. It is the command's Annotations.
type Effect = map[string]string

// The keys of an Effect.
const (
	effectKey = "effect" // one of the values below
	unlessKey = "unless" // the flags that reverse it, separated by spaces
)

// The values of effectKey.
const (
	reads  = "reads"
	writes = "writes"
	stores = "stores"
	serves = "serves"
)

// Reads declares a command that changes nothing in the repo, unless one of the flags is set. It leaves a backup as it is.
func Reads(unless ...string) Effect {
	return Effect{effectKey: reads, unlessKey: strings.Join(unless, " ")}
}

// Writes declares a command that may change the repo or the daemon, unless one of the flags is set. It turns a backup
// that it opens into a repo.
func Writes(unless ...string) Effect {
	return Effect{effectKey: writes, unlessKey: strings.Join(unless, " ")}
}

// Stores is Writes for a command that adds blocks. Their CIDs and their limit depend on the settings, so it does not open
// a repo whose settings are invalid.
func Stores() Effect { return Effect{effectKey: stores} }

// Serves is Writes for a command that may serve peers until it is stopped. It outlives the reader of its log.
func Serves() Effect { return Effect{effectKey: serves} }

// OnlyReads reports whether a command leaves the repo unchanged, with the flags that it has parsed. One that declares
// nothing counts as writing.
func OnlyReads(cmd *cobra.Command) bool {
	isSet := func(name string) bool {
		f := cmd.Flags().Lookup(name)
		return f.Value.String() != f.DefValue
	}
	reversed := slices.ContainsFunc(strings.Fields(cmd.Annotations[unlessKey]), isSet)
	return (cmd.Annotations[effectKey] == reads) != reversed
}

// ReadsBackup reports whether dir is a backup and the running command only reads, so that it can stay one.
func (a *Env) ReadsBackup(dir string) bool {
	return a.command != nil && OnlyReads(a.command) && node.IsBackup(dir)
}

// IsBackup reports whether the repo is a backup, which would become a repo if it were opened outside a command.
func (a *Env) IsBackup() bool {
	dir, err := a.Repo()
	return err == nil && node.IsBackup(dir)
}
