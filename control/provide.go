package control

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/ipfs/go-cid"
)

// ProvideAllMax is the maximum number of CIDs in one call of ProvideAll.
const ProvideAllMax = 10_000

// ProvideAll is Provide for up to ProvideAllMax CIDs. If the node lacks one of them, it publishes no record.
func (c *Client) ProvideAll(ctx context.Context, cids []string) error {
	form := url.Values{"cids": {strings.Join(cids, " ")}}.Encode()
	return c.upload(ctx, "provide/all", nil, readerBody(strings.NewReader(form)), typeForm, nil, nil)
}

func (s *server) provideAll(ctx context.Context, p *params, _ *stream) (any, error) {
	var cids []cid.Cid
	for text := range strings.FieldsSeq(p.text("cids")) {
		c, err := cid.Decode(text)
		if err != nil {
			p.refuse("cids", fmt.Errorf("%q is not a CID", text))
			break
		}
		cids = append(cids, c)
	}
	if p.err != nil {
		return nil, p.err
	}
	return nil, needsLocal(s.node.ProvideAll(ctx, cids))
}
