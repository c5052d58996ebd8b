package main

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
)

func lsCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "ls REF",
		Short: "List a directory by CID or ticket: CID, total block size, name",
		Long:  "List a directory: CID, total block size, name. " + refHelp,
		Args:  ticketArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withRef(cmd.Context(), joinTicket(args)[0], func(b *backend, ref string) error {
				return printEach(a, b.List(cmd.Context(), control.Ref{Ref: ref, Timeout: timeout}), func(it control.Item) error {
					return a.item(it, it.Cid, strconv.FormatUint(it.Tsize, 10), it.Name)
				})
			})
		},
	}
	timeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// end closes a stream of JSON events.
func (a *app) end() error { return a.result(nil, func() error { return nil }) }
