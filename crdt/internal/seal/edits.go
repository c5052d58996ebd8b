package seal

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// sessionSize is the size of the part of an edit's salt that selects its key. The rest is the nonce.
	sessionSize = commit.SaltSize - nonceSize
	// sessionEditsMax is the number of edits under one key. Two of their random nonces are equal with a probability
	// below 2^-64.
	sessionEditsMax = 1 << 16
	// sessionsMax is the number of cached ciphers, of about 1 kB each.
	sessionsMax = 64
)

// session names the key of a run of edits by one replica.
type session struct {
	key  Key
	doc  commit.ID
	name [sessionSize]byte
}

// Edits encrypts and decrypts edits. Deriving a key costs more than applying a keystroke, so edits share the key of a
// random session, which is never stored. The zero value is ready. It is not safe for concurrent use.
type Edits struct {
	ciphers map[session]cipher.AEAD
	recent  session // of gcm, which most edits share with the one before
	gcm     cipher.AEAD
	own     session // of the next sealed edit
	epoch   commit.Digest
	left    int // edits that own may still encrypt
	header  []byte
}

// Seal encrypts ops into the envelope of c, whose other fields must be final.
func (e *Edits) Seal(k Key, doc commit.ID, c *commit.Commit, ops []byte) {
	if e.left == 0 || e.own.key != k || e.own.doc != doc {
		e.own, e.epoch, e.left = session{key: k, doc: doc}, k.Epoch(), sessionEditsMax
		rand.Read(e.own.name[:]) // it never fails
	}
	e.left--
	v := c.Envelope
	v.Epoch = e.epoch
	nonce := v.Salt[copy(v.Salt[:], e.own.name[:]):]
	rand.Read(nonce)
	e.header = c.AppendHeader(e.header[:0])
	v.Sealed = e.cipher(e.own).Seal(nil, nonce, ops, e.header)
}

// Open decrypts the operations of an edit, and appends them to dst.
func (e *Edits) Open(dst []byte, k Key, doc commit.ID, c *commit.Commit) (ops []byte, ok bool) {
	v := c.Envelope
	e.header = c.AppendHeader(e.header[:0])
	ops, err := e.cipher(session{k, doc, [sessionSize]byte(v.Salt[:])}).Open(dst, v.Salt[sessionSize:], v.Sealed, e.header)
	if err != nil { // the first builds derived a key from the whole salt, and used a zero nonce
		ops, err = k.cipherFor(editPurpose, doc, v.Salt[:]).Open(dst, make([]byte, nonceSize), v.Sealed, e.header)
	}
	return ops, err == nil
}

func (e *Edits) cipher(s session) cipher.AEAD {
	if e.gcm != nil && e.recent == s {
		return e.gcm
	}
	e.recent, e.gcm = s, e.ciphers[s]
	if e.gcm != nil {
		return e.gcm
	}
	if e.ciphers == nil || len(e.ciphers) == sessionsMax {
		e.ciphers = make(map[session]cipher.AEAD)
	}
	e.gcm = s.key.cipherFor(editPurpose, s.doc, e.recent.name[:])
	e.ciphers[s] = e.gcm
	return e.gcm
}

// Seal is [Edits.Seal] for a single edit.
func (k Key) Seal(doc commit.ID, c *commit.Commit, ops []byte) { new(Edits).Seal(k, doc, c, ops) }

// Open is [Edits.Open] for a single edit.
func (k Key) Open(doc commit.ID, c *commit.Commit) (ops []byte, ok bool) {
	return new(Edits).Open(nil, k, doc, c)
}

const (
	basePurpose     = "p2pnode/crdt/base/2\x00"
	baseSaltPurpose = "p2pnode/crdt/base-salt/2\x00"
)

// SealBase encrypts the content of a base, and returns a salt followed by the ciphertext. The salt is a MAC of header
// and content, so all replicas compute the same bytes, and only equal input repeats a key.
func (k Key) SealBase(doc commit.ID, header, content []byte) []byte {
	key, err := hkdf.Key(sha256.New, k[:], nil, baseSaltPurpose+string(doc[:]), len(k))
	if err != nil {
		panic(err) // the length is valid
	}
	mac, digest := hmac.New(sha256.New, key), sha256.Sum256(header)
	mac.Write(digest[:])
	mac.Write(content)
	salt := mac.Sum(nil)
	return k.cipherFor(basePurpose, doc, salt).Seal(salt, make([]byte, nonceSize), content, header)
}

// OpenBase decrypts the result of SealBase.
func (k Key) OpenBase(doc commit.ID, header, sealed []byte) (content []byte, ok bool) {
	if len(sealed) < sha256.Size {
		return nil, false
	}
	content, err := k.cipherFor(basePurpose, doc, sealed[:sha256.Size]).Open(nil, make([]byte, nonceSize), sealed[sha256.Size:], header)
	return content, err == nil
}
