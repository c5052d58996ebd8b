package files

import (
	"cmp"
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/pskfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
	"github.com/p2pnode/p2pnode/node"
)

func keyCommand(a *app) *cobra.Command {
	return env.Group("key", "Manage the private keys of IPNS names",
		keyGenCommand(a), keyLsCommand(a), keyRenameCommand(a), keyRmCommand(a), keyExportCommand(a), keyImportCommand(a))
}

// printKey prints the IPNS name of a key that a command has made or changed.
func (a *app) printKey(k node.Key, err error) error {
	if err != nil {
		return err
	}
	return a.Result(k, func() error { return a.Println(k.Name) })
}

func keyGenCommand(a *app) *cobra.Command {
	var o node.KeyOptions
	cmd := &cobra.Command{
		Use:   "gen LABEL",
		Short: "Make a key, and print its IPNS name",
		Long: "Make a private key, and print the IPNS name that it publishes. LABEL is known only to this repo.\n" +
			"Backups include the key. Without it, the name can never be updated again.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.With(cmd.Context(), func(b *env.Backend) error { return a.printKey(b.GenerateKey(cmd.Context(), args[0], o)) })
		},
	}
	cmd.Flags().StringVar(&o.Type, "type", "ed25519", "ed25519, rsa or secp256k1")
	cmd.Flags().IntVar(&o.Bits, "bits", 0, "size of an RSA key, up to 8192 (default 2048)")
	return cmd
}

func keyLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List keys: IPNS name, type, label",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			return env.PrintAll(a.Env, b.Keys(ctx), func(k node.Key) []string {
				return []string{k.Name, cmp.Or(k.Type, "damaged"), k.Label}
			})
		}),
	}
}

func keyRenameCommand(a *app) *cobra.Command {
	var replace bool
	cmd := &cobra.Command{
		Use:         "rename LABEL NEW",
		Short:       "Change a key's label; its IPNS name stays",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Writes(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			return a.printKey(b.RenameKey(ctx, args[0], args[1], replace))
		}),
	}
	cmd.Flags().BoolVar(&replace, "replace", false, "erase a key that has the label NEW")
	return cmd
}

func keyRmCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rm LABEL…",
		Short: "Erase keys, and stop renewing their names",
		Long: "Erase keys. Their names stop resolving when the last records expire, by default within 48 hours.\n" +
			"Only an export or a backup can bring a key back.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			err := a.Each(ctx, args, func(label string) error {
				k, err := b.RemoveKey(ctx, label)
				if err != nil {
					return err
				}
				return a.Item(k, k.Name)
			})
			if err != nil {
				return err
			}
			return a.End()
		}),
	}
}

func keyExportCommand(a *app) *cobra.Command {
	var o node.ExportOptions
	var replace bool
	cmd := &cobra.Command{
		Use:   "export LABEL FILE",
		Short: "Write a private key to a file, unencrypted",
		Long: "Write a private key to FILE, which only you can read; - is standard output. Anyone with the file can\n" +
			"publish under its name. Both p2pnode key import and ipfs key import read it. A FILE that holds\n" +
			"another key is replaced only with --replace.",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[1] == "-" && env.IsTerminal(a.Stdout) && !o.PEM {
				return env.Usage("refusing to write a binary key to a terminal: name a file, or use --pem")
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				data, err := b.ExportKey(cmd.Context(), args[0], o)
				if err != nil {
					return err
				}
				if args[1] == "-" {
					_, err = a.Stdout.Write(data)
					return err
				}
				if !replace {
					if err := a.refuseOtherKey(args[1], data); err != nil {
						return err
					}
				}
				if err := outfile.Write(config.ExpandHome(args[1]), data, outfile.Options{Mode: 0o600}); err != nil {
					return err
				}
				a.WarnIfExposed(config.ExpandHome(args[1]))
				return a.End()
			})
		},
	}
	cmd.Flags().BoolVar(&o.PEM, "pem", false, "write PKCS #8 in PEM, as OpenSSL reads it, instead of libp2p's encoding")
	cmd.Flags().BoolVar(&replace, "replace", false, "overwrite FILE even if it holds another key")
	return cmd
}

// refuseOtherKey fails if writing key to a file would destroy another key, of which it may be the only copy.
func (a *app) refuseOtherKey(name string, key []byte) error {
	if info, err := os.Stat(config.ExpandHome(name)); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil // the write reports a bad path
	}
	old, err := a.ReadSmall(name, node.KeySizeMax)
	if err != nil {
		return err
	}
	_, notPSK := pskfile.Decode(old)
	_, notRecovery := replica.ParseRecoveryKey(string(textfile.Decode(old)))
	if notPSK == nil || notRecovery == nil || keyfile.HoldsOther(old, key) {
		return env.Usage("export the key: %s holds another key; choose another file, or overwrite it with --replace", name)
	}
	return nil
}

func keyImportCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "import LABEL FILE",
		Short: "Read a private key from a file, and print its IPNS name",
		Long: "Read a private key from FILE; - is standard input. It may come from p2pnode key export, from ipfs key\n" +
			"export, or unencrypted from OpenSSL or OpenSSH. The name's sequence numbers continue from the record\n" +
			"that the network has.",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := a.ReadSmall(args[1], node.KeySizeMax)
			if err != nil {
				return err
			}
			return a.With(cmd.Context(), func(b *env.Backend) error { return a.printKey(b.ImportKey(cmd.Context(), args[0], data)) })
		},
	}
}
