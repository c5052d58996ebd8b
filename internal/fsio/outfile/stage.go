package outfile

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const (
	// StagePrefix begins the name of a stage: the folder of an unfinished download. It is not hidden, so that the
	// user finds what a failure leaves.
	StagePrefix = "p2pnode-unfinished-"
	// stageDigits follow it.
	stageDigits = 8
)

// StageName returns the same name for the same key.
func StageName(key string) string {
	sum := sha256.Sum256([]byte(key))
	return StagePrefix + hex.EncodeToString(sum[:])[:stageDigits]
}

// IsStage reports whether StageName may have returned name.
func IsStage(name string) bool {
	digits, ok := strings.CutPrefix(name, StagePrefix)
	return ok && len(digits) == stageDigits && strings.Trim(digits, "0123456789abcdef") == ""
}
