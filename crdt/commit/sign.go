package commit

import (
	"crypto/ed25519"

	"github.com/p2pnode/p2pnode/crdt/internal/batch"
)

// The purposes separate the domains of signatures, so that none is valid for another kind of message.
const (
	headPurpose = "p2pnode/crdt/head/1\x00"
	basePurpose = "p2pnode/crdt/base/1\x00"
)

// Sign signs a commit as a head of the document doc.
func Sign(key ed25519.PrivateKey, doc, head ID) *Signature {
	return sign(key, message(headPurpose, doc, head))
}

// Verify reports whether s is author's signature of a head of doc.
func Verify(author Author, doc, head ID, s *Signature) bool {
	return verify(author, message(headPurpose, doc, head), s)
}

// VerifyEach returns the verdict of Verify on each head, signed by the author at the same index. It is faster for many
// heads, if those of one author are adjacent.
func VerifyEach(authors []Author, doc ID, heads []Parent) []bool {
	list := make([]batch.Signed, min(len(authors), len(heads)))
	for i := range list {
		list[i] = batch.Signed{Key: authors[i], Message: message(headPurpose, doc, heads[i].ID), Signature: (*[ed25519.SignatureSize]byte)(heads[i].Signature)}
	}
	return append(batch.Verify(list), make([]bool, len(heads)-len(list))...)
}

// Digest is a SHA2-256 digest.
type Digest [32]byte

// SignBase signs the digest of a document's state at a commit.
func SignBase(key ed25519.PrivateKey, doc, at ID, d Digest) *Signature {
	return sign(key, append(message(basePurpose, doc, at), d[:]...))
}

// VerifyBase reports whether s is author's signature from SignBase.
func VerifyBase(author Author, doc, at ID, d Digest, s *Signature) bool {
	return verify(author, append(message(basePurpose, doc, at), d[:]...), s)
}

func sign(key ed25519.PrivateKey, message []byte) *Signature {
	return (*Signature)(ed25519.Sign(key, message))
}

func verify(author Author, message []byte, s *Signature) bool {
	return s != nil && ed25519.Verify(author[:], message, s[:])
}

func message(purpose string, doc, id ID) []byte {
	m := make([]byte, 0, len(purpose)+len(doc)+len(id)+len(Digest{}))
	m = append(m, purpose...)
	m = append(m, doc[:]...)
	return append(m, id[:]...)
}

// AuthorOf returns the public key of key as an Author.
func AuthorOf(key ed25519.PrivateKey) Author {
	return Author(key.Public().(ed25519.PublicKey))
}
