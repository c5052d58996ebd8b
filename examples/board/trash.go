package main

import (
	"context"
	"errors"
	"math"
)

// A deleted is a board in the trash, as the page lists it.
type deleted struct {
	ID, Title string
	Days      int // until this device drops it
}

// trash returns the workspace's deleted boards.
func (t tab) trash(ctx context.Context) ([]deleted, error) {
	docs, err := t.space.Trash(ctx)
	list := []deleted{}
	for _, d := range docs {
		board, _ := read(ctx, t.app, d.ID) // one that has not arrived has no title yet
		list = append(list, deleted{d.ID, board.Title, int(math.Ceil(d.Left.Hours() / 24))})
	}
	return list, err
}

// followTrash sends the trash, until ctx ends.
func (t tab) followTrash(ctx context.Context, send func(any)) error {
	for changed, err := range t.space.Watch(ctx) {
		if err != nil || changed.ID != t.space.ID() {
			continue
		}
		trash, err := t.trash(ctx)
		if err != nil {
			return err
		}
		send(trash)
	}
	return nil
}

// deleteBoard moves the tab's board into the trash, and returns another one to show.
func (t tab) deleteBoard(ctx context.Context) (next string, err error) {
	docs, err := t.space.Docs(ctx)
	if err != nil {
		return "", err
	}
	for _, d := range docs {
		if d.ID != t.board {
			return d.ID, t.space.Delete(ctx, t.board)
		}
	}
	return "", errors.New("it is the only one; add another first")
}
