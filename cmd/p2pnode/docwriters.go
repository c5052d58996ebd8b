package main

import (
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
)

// personDigits is how many hex digits of a person's key a list shows. They only group devices; --json has all.
const personDigits = 8

func docWritersCommand(a *app) *cobra.Command {
	var grant, role string
	cmd := a.docAt("writers NAME", "List the members of a document, or change a role", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			if grant != "" {
				if err := b.Grant(cmd.Context(), args[0], grant, role); err != nil {
					return err
				}
			}
			for m, err := range b.DocMembers(cmd.Context(), args[0]) {
				if err == nil {
					err = a.item(m, memberFields(m)...)
				}
				if err != nil {
					return err
				}
			}
			a.checkRecoverable(cmd.Context(), b, args[0])
			return a.end()
		})
	cmd.Aliases = []string{"members"}
	cmd.Long = "List the members of a document, each as its public key and role.\n\n" +
		"A private document has one line for each device, with the start of its person's key. People come\n" +
		"first, by descending role, then keepers and the recovery key. --json adds the inviting device."
	cmd.Flags().StringVar(&grant, "grant", "", "assign --role to the author with this public key (hex) before listing")
	cmd.Flags().StringVar(&role, "role", "write", "role for --grant: none, read, write or manage, or owner in a private document")
	return cmd
}

func memberFields(m control.Member) []string {
	fields := []string{m.Author, m.Role}
	if m.Keeper {
		fields[1] = "keeper"
	}
	if m.Person != "" {
		fields = append(fields, "person="+m.Person[:min(len(m.Person), personDigits)])
	}
	if m.Self {
		fields = append(fields, "(this device)")
	}
	return fields
}
