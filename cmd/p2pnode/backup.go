package main

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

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
			"blocks, pins, documents, settings and the private key, but only the paths of in-place files. Later\n" +
			"runs copy only new data, and DIR remains a complete backup if a run is interrupted.\n\n" +
			"Each run verifies every block of the repo. If the repo is damaged, DIR keeps its good copies and\n" +
			"the exit code is 7.\n\n" +
			"\"p2pnode --repo DIR verify\" checks a backup, and \"p2pnode restore DIR\" restores it. Running a\n" +
			"daemon or a command that writes on DIR permanently turns the backup into a repo.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" && isTerminal(a.stdout) {
				return usage("refusing to write a backup to a terminal: redirect the output to a file")
			}
			return a.with(cmd.Context(), func(b *backend) error { return a.backup(cmd.Context(), b, args[0], quick) })
		},
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "verify only the blocks that DIR does not have yet")
	return cmd
}

func (a *app) backup(ctx context.Context, b *backend, to string, quick bool) error {
	inPlace := a.noteInPlace(ctx, b)
	m := a.meter("backup")
	defer m.End()
	if to == "-" {
		d, err := b.Backup(ctx, nil)
		if err != nil {
			return err
		}
		defer d.Close()
		return copyTo(io.MultiWriter(a.stdout, m), d)
	}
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
	r, err := folder.Take(io.TeeReader(d, m))
	m.End()
	if r.KeyExposed {
		a.note("the file system of %s does not support permissions: any user who mounts it can read the private key", display(to))
	}
	if err != nil {
		return err
	}
	result := struct {
		node.BackupResult
		InPlace int `json:"in_place,omitempty"` // roots whose files the backup lacks
	}{r, inPlace}
	return a.result(result, func() error {
		a.note("backed up %s of blocks in %s (%d new)", size(r.Bytes), count(r.Segments, "file"), r.New)
		return nil
	})
}

// readsBackup reports whether dir is a backup and the running command only reads, so that it can stay one.
func (a *app) readsBackup(dir string) bool {
	if a.command == nil || !node.IsBackup(dir) {
		return false
	}
	switch _, name, _ := strings.Cut(a.command.CommandPath(), " "); name {
	case "gc":
		return a.command.Flags().Changed("dry-run")
	case "doc writers":
		return !a.command.Flags().Changed("grant")
	case "backup", "car export", "cat", "doc at", "doc export", "doc get", "doc log", "doc ls", "doc watch",
		"doctor", "get", "id", "key export", "key ls", "ls", "name ls", "name resolve",
		"peers score", "pin ls", "shares ls", "stat", "stat exchange", "verify":
		return true
	}
	return false
}
