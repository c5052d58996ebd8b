package main

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

func downloadsCommand(a *app) *cobra.Command {
	cmd := group("downloads", "List and abandon unfinished downloads", downloadsLsCommand(a), downloadsRmCommand(a))
	cmd.Long = "The blocks of an interrupted get or pin add are protected from gc and eviction for 7 days after\n" +
		"the last attempt, so repeating the command fetches only the remainder. The repo tracks the\n" +
		"latest 256 downloads."
	return cmd
}

func downloadsLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List unfinished downloads: CID, bytes stored, expiry, requested path",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.with(cmd.Context(), func(b *backend) error {
				for d, err := range b.Downloads(cmd.Context()) {
					if err != nil {
						return err
					}
					fields := []string{d.Cid, strconv.FormatInt(d.Bytes, 10), "until", d.Expires.Local().Format(time.RFC3339)}
					if refName(d.Ref) != d.Cid {
						fields = append(fields, d.Ref)
					}
					if a.quiet {
						fields = fields[:1]
					}
					if err := a.item(d, fields...); err != nil {
						return err
					}
				}
				return a.end()
			})
		},
	}
}

func downloadsRmCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "rm CID… | --all",
		Short: "Abandon unfinished downloads, so that gc or eviction can remove their blocks",
		Args:  cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return usage("downloads rm: specify either CIDs or --all")
			}
			return a.with(cmd.Context(), func(b *backend) error { return a.removeDownloads(cmd.Context(), b, args) })
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "abandon every unfinished download")
	return cmd
}

// removeDownloads removes those of cids, or all if there are no cids.
func (a *app) removeDownloads(ctx context.Context, b *backend, cids []string) error {
	if len(cids) == 0 {
		for d, err := range b.Downloads(ctx) {
			if err != nil {
				return err
			}
			cids = append(cids, d.Cid)
		}
	}
	err := a.each(ctx, cids, func(ref string) error {
		p, err := b.RemoveDownload(ctx, ref)
		if err != nil {
			return err
		}
		return a.item(p, p.Cid)
	})
	if err != nil {
		return err
	}
	return a.end()
}

// noteDownloads mentions the space that unfinished downloads take. An older daemon has none.
func (a *app) noteDownloads(ctx context.Context, b *backend) {
	var n, bytes int64
	for d, err := range b.Downloads(ctx) {
		if err != nil {
			return
		}
		n, bytes = n+1, bytes+d.Bytes
	}
	if n > 0 {
		a.note("kept %s (%s); to list: p2pnode downloads ls; to abandon: p2pnode downloads rm --all", count(n, "unfinished download"), size(bytes))
	}
}
