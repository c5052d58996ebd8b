package docvalue

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
)

// memberSize is how many bytes the edit of a member counts besides its key and value: see [crdt.TransactionSizeMax].
const memberSize = 40

// CheckSize fails if a value with this [LeastSize] adds more to an old one than an edit can hold. It spares such a value
// its parse and its edits, which take many seconds. The edit may still fail if CheckSize does not.
func CheckSize(size int, old *Node) error {
	if size <= crdt.TransactionSizeMax {
		return nil
	}
	for range old.Attachments() {
		return nil // the JSON of one has several members, but is one value
	}
	size -= LeastSize([]byte(printed(old.PlainJSON())))
	if size <= crdt.TransactionSizeMax {
		return nil
	}
	return fmt.Errorf("at least %d bytes of edits exceed the limit of %d; split them, or use an attachment: %w",
		size, crdt.TransactionSizeMax, crdt.ErrFull)
}

// LeastSize returns a lower bound of the bytes that the edits of a new value in the plain form count, or 0 if it is
// malformed. It omits arrays, and the keys that may stand for collections.
func LeastSize(data []byte) (size int) {
	dec := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))
	for {
		t, err := dec.ReadToken()
		if err == io.EOF {
			return size
		}
		if err != nil || t.Kind() == '[' {
			return 0
		}
		if t.Kind() != '"' {
			continue
		}

		// t is a key, since the values are read here, or else the whole JSON.
		key := t.String()
		switch kind := dec.PeekKind(); {
		case kind == '[' || strings.HasPrefix(key, "$"):
			_ = dec.SkipValue() // the next token has the same error
		case kind == '"':
			value, _ := dec.ReadToken()
			size += memberSize + len(key) + len(value.String())
		case kind != '{' && kind != 0:
			size += memberSize + len(key)
		}
	}
}
