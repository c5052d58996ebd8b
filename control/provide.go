package control

import (
	"context"
	"net/url"
	"strings"

	"github.com/ipfs/go-cid"
)

// ProvideAllMax is how many CIDs one call of ProvideAll can carry.
const ProvideAllMax = 10_000

// ProvideAll is Provide for up to ProvideAllMax CIDs at once. If the node lacks one, it provides none.
func (c *Client) ProvideAll(ctx context.Context, cids []string) error {
	form := url.Values{"cids": {strings.Join(cids, " ")}}.Encode()
	return c.upload(ctx, "provide/all", nil, readerBody(strings.NewReader(form)), typeForm, nil, nil)
}

func (s *server) provideAll(ctx context.Context, p *params, _ *stream) (any, error) {
	var cids []cid.Cid
	for text := range strings.FieldsSeq(p.text("cids")) {
		c, err := cid.Decode(text)
		if err != nil {
			p.fail("cids", err)
			break
		}
		cids = append(cids, c)
	}
	if p.err != nil {
		return nil, p.err
	}
	return nil, s.node.ProvideAll(ctx, cids)
}
