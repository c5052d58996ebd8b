package mirror

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// subscriptionSizeMax is in bytes. A larger file of that name is no subscription.
const subscriptionSizeMax = 64 << 10

// A Subscription is a mirror's note to publishers and other mirrors, by which they find loops and nested copies.
type Subscription struct {
	// Source is a hash of Options.Source, since a web server may serve this note, and a name gives away the whole folder.
	// Releases 0.4 to 0.6 have the source itself here, and release 0.3 has "".
	Source string `json:"source"`
	// Began is when the folder began to follow the source. It is zero if that is unknown, or with Options.Nested.
	Began time.Time `json:"began,omitzero"`
}

// Follows reports whether the subscription is to a source.
func (s Subscription) Follows(source string) bool {
	return s.Source == source || s.Source == hashOf(source)
}

func hashOf(source string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(source))) }

// SubscriptionIn returns the subscription in a folder, and whether that is the state folder of a mirror.
func SubscriptionIn(state string) (s Subscription, found bool) {
	name := filepath.Join(state, subscriptionName)
	if info, err := os.Lstat(name); err == nil && info.Mode().IsRegular() && info.Size() <= subscriptionSizeMax {
		text, _ := os.ReadFile(name)
		_ = json.Unmarshal(text, &s) // a damaged one still identifies the folder
		return s, true
	}

	// A state folder without a subscription is known by its name and its files.
	if filepath.Base(state) != StateName {
		return s, false
	}
	_, noLock := os.Lstat(filepath.Join(state, lockName))
	_, noIndex := os.Lstat(filepath.Join(state, indexName))
	return s, noLock == nil && noIndex == nil
}

// HasBegun reports whether a mirror with these options has been opened in dir before.
func (o Options) HasBegun(dir string) bool {
	if d, err := findDepot(dir); err == nil && d.dir != "" && (o.Atomic || d.shown() != "") {
		dir = d.dir
	}
	s, found := SubscriptionIn(filepath.Join(dir, StateName))
	if !found && o.State != "" {
		s, found = SubscriptionIn(o.State)
	}
	return found && (s.Source == "" || s.Follows(o.Source))
}

func (m *Mirror) subscribe() error {
	old, found := SubscriptionIn(m.state)
	s := Subscription{Source: hashOf(m.o.Source), Began: old.Began}
	switch {
	case m.o.Nested:
		s.Began = time.Time{}
	case !old.Follows(m.o.Source) && m.index.Sequence == 0:
		s.Began = time.Now()
	}
	if found && s == old {
		return nil
	}
	text, _ := json.Marshal(s) // these types cannot fail
	return outfile.Write(filepath.Join(m.state, subscriptionName), text, outfile.Options{Mode: 0o600})
}
