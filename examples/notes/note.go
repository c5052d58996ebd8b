package main

import (
	"context"
	"encoding/json"
	"io/fs"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// pictureSizeMax is in bytes, and has room for any photo.
const pictureSizeMax = 64 << 20

// Note is the shared document.
type Note struct {
	Body app.RichText
	// Pictures has the attachments by their roots. An embed only names one: the Blob here has its key, and keeps its
	// content on all devices. It stays after the embed's deletion, since an undo or a paste may bring that back.
	Pictures app.Map[app.Blob]
}

// handler offers one note to the page.
func handler(a *app.App, doc *app.Doc[Note], token string) *app.Handler {
	files, _ := fs.Sub(page, "page") // the name is valid
	return app.NewHandler(app.HandlerOptions[Note]{
		Token: token,
		Files: files,
		Open:  func(ctx context.Context, _ string) (*app.Doc[Note], error) { return app.Load[Note](ctx, a, doc.ID()) },
		Texts: []string{"Body"},

		AttachmentSizeMax: pictureSizeMax,
		Attach: func(n *Note, picture app.Blob, _ json.RawMessage) error {
			n.Pictures.Set(picture.Root.String(), picture)
			return nil
		},

		Calls: map[string]app.Call{
			"invite": func(ctx context.Context, _ json.RawMessage) (any, error) { return doc.Invite(ctx, app.Write) },
			"online": app.CallOf(func(_ context.Context, online bool) (bool, error) {
				a.SetOnline(online)
				return online, nil
			}),
		},
	})
}
