package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

func downloadsCommand(a *app) *cobra.Command {
	cmd := env.Group("downloads", "List and abandon unfinished downloads", downloadsLsCommand(a), downloadsRmCommand(a))
	cmd.Long = "The blocks of an interrupted get or pin add are protected from gc and eviction for 7 days after\n" +
		"the last attempt, so repeating the command fetches only the remainder. The repo tracks the\n" +
		"latest 256 downloads.\n\n" +
		"A get keeps its unfinished files in a folder p2pnode-unfinished-… at the destination. These commands\n" +
		"list and delete such folders too, also without a repo."
	return cmd
}

func downloadsLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List unfinished downloads: CID, bytes stored, expiry, requested path",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withDownloads(cmd.Context(), func(_ *env.Backend, list []unfinished) error {
				for _, d := range list {
					fields := []string{d.Cid, strconv.FormatInt(d.Bytes, 10), "until", d.Expires.Local().Format(time.RFC3339)}
					if refName(d.Ref) != d.Cid {
						fields = append(fields, d.Ref)
					}
					for _, folder := range d.Folders {
						fields = append(fields, "in", folder)
					}
					if a.Quiet {
						fields = fields[:1]
					}
					if err := a.Item(d, fields...); err != nil {
						return err
					}
				}
				return a.End()
			})
		},
	}
}

// unfinished is a download with the folders in which gets have left its data.
type unfinished struct {
	control.Download
	Folders []string `json:"folders,omitempty"`
	stages  []download.Stage
}

// withDownloads runs f on all unfinished downloads. The backend is nil if there is no repo.
func (a *app) withDownloads(ctx context.Context, f func(*env.Backend, []unfinished) error) error {
	home, _ := a.Repo() // without one, the temporary repos remain
	stages := download.AllStages(home)
	if _, err := a.ExistingRepo(); errors.Is(err, node.ErrNoRepo) {
		return f(nil, withStages(nil, stages))
	}
	return a.With(ctx, func(b *env.Backend) error {
		var list []unfinished
		for d, err := range b.Downloads(ctx) {
			if err != nil {
				return err
			}
			list = append(list, unfinished{Download: d})
		}
		return f(b, withStages(list, stages))
	})
}

func withStages(list []unfinished, stages []download.Stage) []unfinished {
	for _, s := range stages {
		i := slices.IndexFunc(list, func(d unfinished) bool { return d.Cid == s.Cid })
		if i < 0 {
			i, list = len(list), append(list, unfinished{Download: control.Download{Cid: s.Cid, Ref: s.Ref, Expires: s.Expires}})
		}
		d := &list[i]
		d.Bytes = max(d.Bytes, extract.StageSize(s.Path)) // the node may count the same bytes
		d.Folders = append(d.Folders, s.Path)
		d.stages = append(d.stages, s)
	}
	return list
}

func downloadsRmCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:         "rm CID… | --all",
		Short:       "Abandon unfinished downloads, so that gc or eviction can remove their blocks",
		Args:        cobra.ArbitraryArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return env.Usage("downloads rm: specify either CIDs or --all")
			}
			return a.withDownloads(cmd.Context(), func(b *env.Backend, list []unfinished) error {
				return a.removeDownloads(cmd.Context(), b, list, args)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "abandon every unfinished download")
	return cmd
}

// removeDownloads removes those of cids, or all if there are no cids.
func (a *app) removeDownloads(ctx context.Context, b *env.Backend, list []unfinished, cids []string) error {
	if len(cids) == 0 {
		for _, d := range list {
			cids = append(cids, d.Cid)
		}
	}

	err := a.Each(ctx, cids, func(ref string) error {
		var stages []download.Stage
		if i := slices.IndexFunc(list, func(d unfinished) bool { return d.Cid == ref }); i >= 0 {
			stages = list[i].stages
		}
		for _, s := range stages {
			if err := s.Remove(); err != nil {
				return err
			}
			s.DropRepo()
		}

		// The node need not know the download, and there may be no repo. Removing its stages then counts as success.
		p, err := control.Pin{}, fmt.Errorf("remove download %s: %w", ref, node.ErrNoDownload)
		if b != nil {
			p, err = b.RemoveDownload(ctx, ref)
		}
		if len(stages) > 0 && err != nil && control.Explain(err).Code == control.CodeNotFound {
			p, err = control.Pin{Cid: ref}, nil
		}
		if err != nil {
			return err
		}
		return a.Item(p, p.Cid)
	})
	if err != nil {
		return err
	}
	return a.End()
}
