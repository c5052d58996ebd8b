package mirror

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// subscriptionSizeMax is in bytes. A larger file of that name is no subscription.
const subscriptionSizeMax = 64 << 10

// A Subscription is a mirror's note to publishers and other mirrors, by which they find loops and nested copies.
type Subscription struct {
	Source string `json:"source"` // see Options; "" in a state folder of release 0.3
	// Began is when the folder began to follow the source. It is zero if that is unknown, or with Options.Nested.
	Began time.Time `json:"began,omitzero"`
}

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
	return found && (s.Source == "" || s.Source == o.Source)
}

func (m *Mirror) subscribe() error {
	old, found := SubscriptionIn(m.state)
	s := Subscription{Source: m.o.Source, Began: old.Began}
	switch {
	case m.o.Nested:
		s.Began = time.Time{}
	case old.Source != s.Source && m.index.Sequence == 0:
		s.Began = time.Now()
	}
	if found && s == old {
		return nil
	}
	text, _ := json.Marshal(s) // these types cannot fail
	return outfile.Write(m.State(subscriptionName), text, outfile.Options{Mode: 0o600})
}
