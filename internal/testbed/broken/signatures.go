package broken

// CachedSignatures returns edits that are no mistake. They speed long runs up, with the same commits and verdicts: a
// signature that the process has made is not verified again by each replica.
func CachedSignatures() []Edit {
	const file = "crdt/commit/sign.go"
	return []Edit{
		{file, `"crypto/ed25519"`, `"crypto/ed25519"; "sync"; "sync/atomic"`},
		{file, "ed25519.Verify(author[:], message, s[:])", "(isSigned(author, message, s) || ed25519.Verify(author[:], message, s[:]))"},
		{file, "return (*Signature)(ed25519.Sign(key, message))\n}", `s := (*Signature)(ed25519.Sign(key, message))
	if signedCount.Add(1)%(1<<14) == 0 {
		signed.Clear()
	}
	signed.Store(*s, string(key[32:])+string(message))
	return s
}

var signed sync.Map
var signedCount atomic.Int64

func isSigned(author Author, message []byte, s *Signature) bool {
	known, _ := signed.Load(*s)
	return known == string(author[:])+string(message)
}`},
	}
}
