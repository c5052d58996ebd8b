package main

import "github.com/spf13/cobra"

// docAttachCommands returns the subcommands of doc for attachments.
func docAttachCommands(*app) []*cobra.Command { return nil }
