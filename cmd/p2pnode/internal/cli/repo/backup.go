package repo

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// savedSegmentsMax is how many segments fit into a request to the daemon: about 3 TiB. Further ones are copied again.
const savedSegmentsMax = 12_000

func backupCommand(a *app) *cobra.Command {
	var quick bool
	cmd := &cobra.Command{
		Use:   "backup DIR|-",
		Short: "Back up the repo, even while the daemon runs",
		Long: "Copy the repo to the folder DIR, or to standard output as a tar archive. A backup contains\n" +
			"blocks, pins, documents, denylists, settings and the private key, but only the paths of in-place files.\n" +
			"Later runs copy only new data, and DIR remains a complete backup if a run is interrupted.\n\n" +
			"The daemon first fetches the attachments that this node lacks. If one stays missing, it is named, and\n" +
			"the exit code is 3.\n\n" +
			"Each run verifies every block of the repo. If the repo is damaged, DIR keeps its good copies and\n" +
			"the exit code is 7.\n\n" +
			"\"p2pnode --repo DIR verify\" checks a backup, and \"p2pnode restore DIR\" restores it. Running a\n" +
			"daemon or a command that writes on DIR permanently turns the backup into a repo.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" && env.IsTerminal(a.Stdout) {
				return env.Usage("refusing to write a backup to a terminal: redirect the output to a file")
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				// A backup is the first step of an upgrade, so an older daemon must serve all of its calls.
				lenient := *b
				lenient.Client = b.Lenient()
				return a.backup(cmd.Context(), &lenient, args[0], quick)
			})
		},
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "verify only the blocks that DIR does not have yet")
	return cmd
}

func (a *app) backup(ctx context.Context, b *env.Backend, to string, quick bool) error {
	inPlace := a.noteInPlace(ctx, b)
	m := a.StartMeter("backup")
	defer m.End()
	if to == "-" {
		d, err := b.Backup(ctx, nil)
		if err != nil {
			return err
		}
		defer d.Close()
		err = env.CopyTo(io.MultiWriter(a.Stdout, m), d)
		m.End()
		if env.IsWritten(err) {
			a.NameMissing(ctx, b, "the backup", "")
		}
		return err
	}

	// Tell the node which segments the folder already has, so that it sends only the others.
	folder, err := node.OpenBackup(to)
	if err != nil {
		return err
	}
	have := folder.Have()
	have = have[:min(len(have), savedSegmentsMax)]
	for i := range have {
		have[i].Unchecked = quick
	}

	d, err := b.Backup(ctx, have)
	if err != nil {
		return err
	}
	defer d.Close()
	r, verdict := folder.Take(io.TeeReader(d, m))
	m.End()
	if r.KeyExposed {
		a.Note("the file system of %s does not support permissions: any user who mounts it can read the private key", env.Display(to))
	}
	if !env.IsWritten(verdict) {
		return verdict
	}

	result := struct {
		node.BackupResult
		InPlace int `json:"in_place,omitempty"` // roots whose files the backup lacks
		// Missing lists the attachments that it lacks.
		Missing []control.MissingAttachment `json:"missing,omitempty"`
	}{r, inPlace, a.NameMissing(ctx, b, "the backup", "")}
	err = a.Result(result, func() error {
		a.Note("backed up %s of blocks in %s (%d new)", env.Size(r.Bytes), env.Count(r.Segments, "file"), r.New)
		return nil
	})
	return cmp.Or(err, verdict)
}

// noteInPlace reminds the user that a backup lacks the files of in-place roots, and returns the number of those.
func (a *app) noteInPlace(ctx context.Context, b *env.Backend) (roots int) {
	for p := range b.Pins(ctx) { // the backup reports damaged roots
		if p.InPlace {
			roots++
		}
	}
	for s := range b.Shares(ctx) {
		if s.InPlace {
			roots++
		}
	}
	if roots > 0 {
		a.Note("the backup holds the paths of %s, but not the files: back those up too, or share or add them without --in-place",
			env.Count(roots, "in-place root"))
	}
	return roots
}
