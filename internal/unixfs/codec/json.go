package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// jsonLinks finds the links of a dag-json value, one token at a time. A link is a map with one key and a string: {"/":
// "CID"} (https://ipld.io/specs/codecs/dag-json/spec/). Any other value with the key "/" is an ordinary map, or bytes:
// {"/": {"bytes": "…"}}.
func jsonLinks(b []byte) ([]Link, error) {
	s := jsonScan{d: json.NewDecoder(bytes.NewReader(b))}
	s.d.UseNumber()
	if err := s.value(0); err != nil {
		return nil, err
	}
	if _, err := s.d.Token(); !errors.Is(err, io.EOF) {
		return nil, errTrailing
	}
	return s.links, nil
}

type jsonScan struct {
	d     *json.Decoder
	links []Link
}

func (s *jsonScan) value(depth int) error {
	t, err := s.d.Token()
	if err != nil {
		return err
	}
	return s.rest(t, depth)
}

// rest reads the remainder of a value whose first token is t.
func (s *jsonScan) rest(t json.Token, depth int) error {
	if depth == nestedMax {
		return errNested
	}
	switch t {
	case json.Delim('['):
		for s.d.More() {
			if err := s.value(depth + 1); err != nil {
				return err
			}
		}
	case json.Delim('{'):
		return s.object(depth)
	default:
		return nil
	}
	_, err := s.d.Token()
	return err
}

// object reads a map after its opening brace.
func (s *jsonScan) object(depth int) error {
	for first := true; s.d.More(); first = false {
		key, err := s.d.Token()
		if err != nil {
			return err
		}
		t, err := s.d.Token()
		if err != nil {
			return err
		}
		if text, ok := t.(string); ok && key == "/" && first && !s.d.More() {
			if err := s.link(text); err != nil {
				return err
			}
		}
		if err := s.rest(t, depth+1); err != nil {
			return err
		}
	}
	_, err := s.d.Token()
	return err
}

func (s *jsonScan) link(text string) error {
	c, err := cid.Decode(text)
	if err == nil {
		err = block.Check(c)
	}
	if err == nil {
		s.links, err = addLink(s.links, c)
	}
	return err
}
