package commit

import "fmt"

// SaltSize is the size of an Envelope's salt.
const SaltSize = 32

// Envelope is the body of a commit of a private document, which has version 2:
//
//	[version 2, gen, wall, author, parents, refs, control, epoch, salt, sealed]
//	control  bytes: see Control
//	epoch    32 bytes in an edit, else empty
//	salt     32 bytes in an edit (session and nonce) and in the first commit (random), else empty
//	sealed   the encrypted operations of an edit, else empty
//
// The first six fields are those of version 1.
type Envelope struct {
	Control []byte
	Epoch   Digest // of the key; zero unless the commit is an edit
	Salt    [SaltSize]byte
	Sealed  []byte
	// Delegated marks a first commit that does not make its author an owner. It is encoded as version 3, so that
	// earlier releases take it for a newer format and not for a forgery.
	Delegated bool
}

func (e *Envelope) version() uint64 {
	if e.Delegated {
		return versionDelegated
	}
	return versionPrivate
}

// IsEdit reports whether the envelope, which may be nil, holds encrypted operations.
func (e *Envelope) IsEdit() bool { return e != nil && e.Epoch != Digest{} }

func (e *Envelope) hasSalt(gen uint64) bool { return e.IsEdit() || gen == 1 }

func (e *Envelope) check(gen uint64) error {
	switch {
	case e.IsEdit() && gen == 1:
		return fmt.Errorf("the first commit is an edit: %w", ErrMalformed)
	case e.Delegated && gen != 1:
		return fmt.Errorf("only a first commit has version %d: %w", versionDelegated, ErrMalformed)
	case !e.IsEdit() && len(e.Sealed) > 0:
		return fmt.Errorf("encrypted operations without an epoch: %w", ErrMalformed)
	case !e.hasSalt(gen) && e.Salt != [SaltSize]byte{}:
		return fmt.Errorf("a salt without operations: %w", ErrMalformed)
	}
	return nil
}

// appendClear appends the fields before sealed.
func (e *Envelope) appendClear(b []byte, gen uint64) []byte {
	var epoch, salt []byte
	if e.IsEdit() {
		epoch = e.Epoch[:]
	}
	if e.hasSalt(gen) {
		salt = e.Salt[:]
	}
	return appendBytes(appendBytes(appendBytes(b, e.Control), epoch), salt)
}

func (p *parser) envelope(e *Envelope, gen uint64) {
	e.Control = p.bytes(-1)
	epoch := p.bytes(-1)
	copy(e.Epoch[:], epoch)
	if len(epoch) > 0 && (len(epoch) != len(e.Epoch) || !e.IsEdit()) {
		p.fail("invalid epoch")
	}
	saltSize := 0
	if e.hasSalt(gen) {
		saltSize = SaltSize
	}
	copy(e.Salt[:], p.bytes(saltSize))
	e.Sealed = p.bytes(-1)
}

// Header returns the encoding of a commit up to its operations. In a private document it is the associated data of
// their encryption.
func (c *Commit) Header() []byte {
	return c.AppendHeader(make([]byte, 0, c.sizeHint(false)))
}
