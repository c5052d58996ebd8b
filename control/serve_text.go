package control

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/docedit"
)

// textBytesMax is the longest text in bytes that is put at once.
const textBytesMax = 16 << 20

// docText makes a text be what the body says, by changing what differs: in several commits, the last of
// which is told, if that is much.
func (s *server) docText(ctx context.Context, p *params, r *http.Request, _ *stream) (any, error) {
	var body bytes.Buffer
	if _, err := body.ReadFrom(http.MaxBytesReader(nil, r.Body, textBytesMax)); err != nil {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("read text: %v", err), cause: err}
	}
	if !utf8.Valid(body.Bytes()) {
		return nil, &Error{Code: CodeUsage, Message: "read text: not UTF-8",
			Hint: "save the file as UTF-8, or convert it: iconv -f LATIN1 -t UTF-8 FILE"}
	}
	path := p.place()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return result(putText(ctx, d, path, body.String()))
}

// putText returns the last of the commits that rewrite a text.
func putText(ctx context.Context, d *replica.Doc, path []string, want string) (last Edited, err error) {
	text := docedit.NewText(want)
	for done := false; !done && err == nil; {
		last, err = update(ctx, d, func(tx *crdt.Tx) (err error) {
			done, err = text.Step(tx, path)
			return err
		})
	}
	return last, err
}
