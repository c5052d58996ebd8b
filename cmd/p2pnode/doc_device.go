package main

import "github.com/spf13/cobra"

// deviceCommands returns the top-level commands for linked devices.
func deviceCommands(*app) []*cobra.Command { return nil }
