package replica

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recovery"
)

const (
	recoveryPrefix = "p2precovery"
	// recoverySumSize makes the text 64 characters of base32, without padding.
	recoverySumSize = 8
)

// ErrRecoveryKey means that a text is not a recovery key, or that a key is not the document's.
var ErrRecoveryKey = recovery.ErrRecoveryKey

// RecoveryKey is the offline secret that reads a private document and replaces its owners: see [Replica.Recover].
// No node stores it. Documents name only its Card, so one key can serve many.
type RecoveryKey struct{ seed [ed25519.SeedSize]byte }

// NewRecoveryKey returns a random key.
func NewRecoveryKey() RecoveryKey {
	var k RecoveryKey
	rand.Read(k.seed[:]) // it never fails
	return k
}

// Card returns the public part of the key, for [PrivateOptions].
func (k RecoveryKey) Card() commit.Card { return commit.NewCard(k.signing(), commit.Person{}) }

func (k RecoveryKey) signing() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(k.seed[:]) }

// String returns the secret as one word: "p2precovery" and, in lower-case base32, an Ed25519 seed and the first
// 8 bytes of its SHA-256.
func (k RecoveryKey) String() string {
	sum := sha256.Sum256(k.seed[:])
	return recoveryPrefix + strings.ToLower(base32.StdEncoding.EncodeToString(slices.Concat(k.seed[:], sum[:recoverySumSize])))
}

// LogValue keeps the secret out of logs.
func (RecoveryKey) LogValue() slog.Value { return slog.StringValue(recoveryPrefix + "…") }

// ParseRecoveryKey finds and parses the key in text, ignoring case and white space. Errors match [ErrRecoveryKey] and do
// not quote the text.
func ParseRecoveryKey(text string) (RecoveryKey, error) {
	_, word, found := strings.Cut(strings.ToLower(strings.Join(strings.Fields(text), "")), recoveryPrefix)
	if !found {
		return RecoveryKey{}, fmt.Errorf("read recovery key: %w: it does not begin with %s", ErrRecoveryKey, recoveryPrefix)
	}
	var k RecoveryKey
	word = word[:min(len(word), base32.StdEncoding.EncodedLen(len(k.seed)+recoverySumSize))]
	data, _ := base32.StdEncoding.DecodeString(strings.ToUpper(word)) // the comparison below finds any error
	copy(k.seed[:], data)
	if k.String() != recoveryPrefix+word {
		return RecoveryKey{}, fmt.Errorf("read recovery key: %w: it is cut off or mistyped", ErrRecoveryKey)
	}
	return k, nil
}

// signerOf returns the signing key of an optional recovery key, or nil.
func signerOf(k *RecoveryKey) ed25519.PrivateKey {
	if k == nil {
		return nil
	}
	return k.signing()
}
