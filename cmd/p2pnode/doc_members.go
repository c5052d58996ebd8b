package main

import "github.com/spf13/cobra"

// docMembersCommands returns the subcommands of doc for membership.
func docMembersCommands(*app) []*cobra.Command { return nil }

// membersCommands returns the top-level commands for membership.
func membersCommands(*app) []*cobra.Command { return nil }
