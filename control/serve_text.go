package control

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// textBytesMax is the longest text in bytes that is put at once.
const textBytesMax = 16 << 20

// docText replaces a text with the body, by changing what differs.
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
	return result(s.setValue(ctx, d, path, constant(docvalue.New(docvalue.Text).WithText(body.String()))))
}
