package peers

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func pubsubCommand(a *app) *cobra.Command {
	cmd := env.Group("pubsub", "Send and receive messages on public topics",
		pubsubPubCommand(a), pubsubSubCommand(a), pubsubLsCommand(a), pubsubPeersCommand(a))
	cmd.Long = "Send and receive messages on topics, which are the same as those of ipfs pubsub. Messages are signed but\n" +
		"not encrypted, any peer can read and write a topic, and only current subscribers get a message.\n" +
		"The daemon must be running."
	return cmd
}

func pubsubPubCommand(a *app) *cobra.Command {
	var text string
	cmd := &cobra.Command{
		Use:         "pub TOPIC [FILE]",
		Short:       "Publish a file, standard input or a text as one message, of up to 1 MB",
		Args:        cobra.RangeArgs(1, 2),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && cmd.Flags().Changed("message") {
				return env.Usage("use either FILE or --message")
			}
			return a.WithDaemon(cmd.Context(), func(c *control.Client) (err error) {
				data := []byte(text)
				if !cmd.Flags().Changed("message") {
					if data, err = a.ReadSmall(append(args, "-")[1], node.MessageSizeMax); err != nil {
						return err
					}
				}
				sent, err := c.PublishMessage(cmd.Context(), args[0], data)
				if err != nil {
					return err
				}
				if sent.Peers == 0 {
					a.Note("no peer subscribes to the topic, so only this node's subscribers got the message")
				}
				return a.Result(sent, func() error { return nil })
			})
		},
	}
	cmd.Flags().StringVarP(&text, "message", "m", "", "the message, in place of FILE")
	return cmd
}

// errCounted ends a subscription that has printed enough messages.
var errCounted = errors.New("enough messages")

func pubsubSubCommand(a *app) *cobra.Command {
	var left uint
	cmd := &cobra.Command{
		Use:   "sub TOPIC",
		Short: "Print the messages of a topic as they arrive",
		Long: "Print the messages of a topic until interrupted. A line end is added to a message that has none.\n" +
			"--json gives the exact bytes, in base64, and the author. A reader that falls 4 MiB behind loses messages.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			ready := func() { a.Note("subscribed to %s", args[0]) }
			err := c.Subscribe(ctx, args[0], ready, func(m node.TopicMessage) error {
				if err := a.printMessage(m); err != nil || left == 0 {
					return err
				}
				left--
				if left == 0 {
					return errCounted
				}
				return nil
			})
			if errors.Is(err, errCounted) {
				return a.End()
			}
			return err
		}),
	}
	cmd.Flags().UintVarP(&left, "count", "n", 0, "exit after this many messages")
	return cmd
}

func (a *app) printMessage(m node.TopicMessage) error {
	if m.Dropped > 0 {
		a.Warn("lost %s because the output was read too slowly", env.Count(int64(m.Dropped), "message"))
	}
	if a.JSON {
		return a.Emit("item", m)
	}
	if n := len(m.Data); n == 0 || m.Data[n-1] != '\n' {
		m.Data = append(m.Data, '\n')
	}
	_, err := a.Stdout.Write(m.Data)
	return err
}

func pubsubLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List the topics that this node subscribes to",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			return env.PrintAll(a.Env, c.Topics(ctx), func(t control.Topic) []string { return []string{t.Topic} })
		}),
	}
}

func pubsubPeersCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "peers [TOPIC]",
		Short:       "List the connected peers that subscribe to a topic, or to any",
		Args:        cobra.MaximumNArgs(1),
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			return env.PrintAll(a.Env, c.TopicPeers(ctx, append(args, "")[0]), func(p control.TopicPeer) []string { return []string{p.Peer} })
		}),
	}
}
