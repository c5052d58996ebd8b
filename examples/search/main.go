// Search keeps a full-text index of a workspace of examples/board, and answers the queries that you type.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/blevesearch/bleve/v2"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Board is the part of a board that is searched.
type Board struct {
	Title string `json:"title"`
	Notes string `json:"notes"` // a string reads a Text too
}

// follow keeps the index current until ctx ends. It calls caughtUp whenever the index has all that the device has.
func follow(ctx context.Context, space *app.Workspace, index bleve.Index, caughtUp func()) error {
	since := must(index.GetInternal([]byte("checkpoint")))
	for changes, err := range space.Changes(ctx, string(since)) {
		if err != nil {
			return err
		}
		batch := index.NewBatch()
		if changes.Reset { // the device was restored, and may have lost pages
			all := bleve.NewSearchRequestOptions(bleve.NewMatchAllQuery(), int(must(index.DocCount())), 0, false)
			for _, hit := range must(index.Search(all)).Hits {
				batch.Delete(hit.ID)
			}
		}
		for _, page := range changes.Pages {
			batch.Delete(page.ID)
			if page.Gone {
				continue
			}
			if doc, err := app.LoadIn[Board](ctx, space, page.ID); err == nil {
				must(0, batch.Index(page.ID, must(doc.Read(ctx)).Value))
				doc.Close()
			} else if !errors.Is(err, app.ErrUnknown) && !errors.Is(err, app.ErrOtherType) {
				return err
			}
		}

		// The checkpoint shares the write, so a crash loses both or neither.
		batch.SetInternal([]byte("checkpoint"), []byte(changes.Checkpoint))
		if err := index.Batch(batch); err != nil {
			return err
		}
		if !changes.More {
			caughtUp()
		}
	}
	return ctx.Err()
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: search FOLDER [TICKET]")
	}
	ctx, dir := context.Background(), os.Args[1]
	a := must(app.Open(ctx, filepath.Join(dir, "device"), app.Options{}))
	if len(os.Args) > 2 {
		must(a.JoinWorkspace(ctx, os.Args[2], "boards"))
	}
	space := must(a.Workspace(ctx, "boards"))
	index, err := bleve.Open(filepath.Join(dir, "index"))
	if errors.Is(err, bleve.ErrorIndexPathDoesNotExist) {
		index, err = bleve.New(filepath.Join(dir, "index"), bleve.NewIndexMapping())
	}
	must(index, err)
	go func() { log.Fatal(follow(ctx, space, index, func() { log.Print("the index is current") })) }()

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		request := bleve.NewSearchRequest(bleve.NewMatchQuery(lines.Text()))
		request.Fields = []string{"title"}
		for _, hit := range must(index.Search(request)).Hits {
			fmt.Println(hit.ID, hit.Fields["title"])
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
