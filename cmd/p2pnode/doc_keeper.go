package main

import "github.com/spf13/cobra"

// docKeeperCommands returns the subcommands of doc for keepers.
func docKeeperCommands(*app) []*cobra.Command { return nil }

// keeperCommands returns the top-level commands for keepers.
func keeperCommands(*app) []*cobra.Command { return nil }
