package app

import (
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// ErrOtherType means that a document was created as another [Typed] type.
var ErrOtherType = errors.New("the document has another type")

// Typed is implemented by the types of an app that has several kinds of documents:
//
//	func (Issue) DocType() string { return "issue" }
//
// A new document stores that name, so it must never change. [Load], [LoadIn] and [Join] refuse a document that has another
// with [ErrOtherType], and a [View] omits it. A type without the method opens every document, and a document without a
// name opens as every type.
type Typed interface {
	// DocType returns a constant of 1 to 255 bytes.
	DocType() string
}

// docTypeOf returns the name that a type declares, or "".
func docTypeOf[T any](c *codec) (string, error) {
	typed, ok := any(new(T)).(Typed)
	if !ok {
		return "", nil
	}
	name := typed.DocType()
	if c.form != formStruct || name == "" || len(name) > docitem.TypeSizeMax || !utf8.ValidString(name) {
		return "", unsupported(c.t, "DocType", fmt.Sprintf("only a struct has one, which is UTF-8 of 1 to %d bytes", docitem.TypeSizeMax))
	}
	return name, nil
}

func typeOf(root *docvalue.Node) string { return docitem.TypeName(root.Get(docitem.TypeKey).Scalar()) }

// isTypeOf reports whether the codec of a root may read a document.
func (c *codec) isTypeOf(root *docvalue.Node) bool {
	stored := typeOf(root)
	return c.docType == "" || stored == "" || stored == c.docType
}

// firstRoot returns the root of a new document: its empty texts and collections, and the name of its type.
func (c *codec) firstRoot() *docvalue.Node {
	root := encode(c, nil, reflect.Zero(c.t))
	if c.docType == "" {
		return root
	}
	return root.With(docitem.TypeKey, docvalue.NewScalar(c.docType))
}

// isBlank reports whether a document has no content at all.
func isBlank(root *docvalue.Node) bool {
	for range root.All() {
		return false
	}
	return true
}
