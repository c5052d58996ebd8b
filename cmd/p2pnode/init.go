package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/node"
)

func initCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "init",
		Short: "Create a repo if none exists",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			dir, err := a.repo()
			if err != nil {
				return err
			}
			made, err := node.Init(dir)
			if err != nil {
				return err
			}
			return a.result(struct {
				Repo string `json:"repo"`
				Made bool   `json:"made"`
			}{dir, made}, func() error {
				if !made {
					a.note("the repo already exists")
				}
				return a.println(dir)
			})
		},
	}
}

// withMade is with, for commands that bring something to keep: they make the repo if there is none.
func (a *app) withMade(ctx context.Context, f func(*backend) error) error {
	if _, err := a.made(); err != nil {
		return err
	}
	return a.with(ctx, f)
}

// made returns the folder of the repo, which it creates if there is none.
func (a *app) made() (string, error) {
	dir, err := a.repo()
	if err == nil && errors.Is(node.CheckRepo(dir), node.ErrNoRepo) {
		if _, err = node.Init(dir); err == nil {
			a.note("created a repo in %s", display(dir))
		}
	}
	return dir, err
}
