package files

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/unixfs"
)

func lsCommand(a *app) *cobra.Command {
	var (
		timeout         time.Duration
		long, recursive bool
	)
	cmd := &cobra.Command{
		Use:   "ls REF",
		Short: "List a directory by CID or ticket: CID, total block size, name",
		Long: "List a directory: CID, total block size, name. " + refHelp + "\n\n" +
			"With -l or -R the size is that of the file, a folder has the size - and ends in /, and a symbolic\n" +
			"link ends in @. No file's content is fetched.",
		Args:              env.TicketArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeRefs(1, cobra.ShellCompDirectiveNoFileComp),
		Annotations:       env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withRef(cmd.Context(), env.JoinTicket(args)[0], func(b *env.Backend, ref string) error {
				list := b.List
				if recursive {
					list = b.ListTree
				}
				return env.PrintEach(a.Env, list(cmd.Context(), control.Ref{Ref: ref, Timeout: timeout}), func(it control.Item) error {
					if long || recursive {
						return a.Item(it, longFields(it)...)
					}
					return a.Item(it, it.Cid, strconv.FormatUint(it.Tsize, 10), it.Name)
				})
			})
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&long, "long", "l", false, "print the sizes of files, and mark folders and links")
	f.BoolVarP(&recursive, "recursive", "R", false, "like -l, for everything below the directory")
	env.TimeoutFlag(f, &timeout)
	return cmd
}

func longFields(it control.Item) []string {
	size := strconv.FormatUint(it.Size, 10)
	switch it.Type {
	case unixfs.TypeDir.String():
		return []string{it.Cid, "-", it.Name + "/"}
	case unixfs.TypeSymlink.String():
		return []string{it.Cid, size, it.Name + "@"}
	}
	return []string{it.Cid, size, it.Name}
}
