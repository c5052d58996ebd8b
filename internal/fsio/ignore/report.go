package ignore

import (
	"slices"
	"sync"
)

// Report collects warnings and matches over any number of walks, which may be concurrent. A nil Report records nothing.
type Report struct {
	// Warn is called once for each line of a file that is skipped or is not UTF-8. Required.
	Warn func(message string)

	warned, matched sync.Map // sets of messages, and of patterns as typed
}

func (r *Report) warn(message string) {
	if r == nil {
		return
	}
	if _, repeated := r.warned.LoadOrStore(message, nil); !repeated {
		r.Warn(message)
	}
}

// match records each pattern that matches a path, not only the one that decides.
func (r *Report) match(patterns []pattern, matches func(*pattern) bool) {
	for i := range patterns {
		if p := &patterns[i]; r != nil && matches(p) {
			r.matched.LoadOrStore(p.typed, nil)
		}
	}
}

// Unmatched returns the patterns of Options.Exclude that no path has matched.
func (r *Report) Unmatched(exclude []string) []string {
	return slices.DeleteFunc(slices.Clone(exclude), func(text string) bool {
		_, matched := r.matched.Load(text)
		return matched
	})
}
