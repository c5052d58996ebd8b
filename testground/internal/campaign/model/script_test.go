//go:build campaign

package model

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"pgregory.net/rapid"
)

// step is one operation by one node. Its text is "owner share 3", or "holder gc" without a file.
type step struct {
	actor string
	op    operation
	file  int
}

func (s step) String() string {
	if s.op.applies == nil {
		return s.actor + " " + s.op.name
	}
	return fmt.Sprintf("%s %s %d", s.actor, s.op.name, s.file)
}

// script is a sequence of steps. Its text separates them by semicolons.
type script []step

func (s script) String() string {
	texts := make([]string, len(s))
	for i, step := range s {
		texts[i] = step.String()
	}
	return strings.Join(texts, "; ")
}

// scripts generates a shuffled deck of the operations, so that every run mixes all features.
func scripts() *rapid.Generator[script] {
	var deck []operation
	for _, op := range operations() {
		deck = append(deck, slices.Repeat([]operation{op}, op.weight)...)
	}
	return rapid.Custom(func(t *rapid.T) (s script) {
		for _, op := range rapid.Permutation(deck).Draw(t, "operations") {
			// rapid prefers small numbers, so steps tend to meet on the same files, and at the owner.
			actor := rapid.SampledFrom(op.actors).Draw(t, "actor")
			s = append(s, step{actor, op, rapid.IntRange(0, fileCount-1).Draw(t, "file")})
		}
		return s
	})
}

func parseScript(text string) (s script, err error) {
	ops := operations()
	for part := range strings.SplitSeq(text, ";") {
		words := append(strings.Fields(part), "0")
		i := slices.IndexFunc(ops, func(op operation) bool {
			return len(words) >= 3 && op.name == words[1] && slices.Contains(op.actors, words[0])
		})
		if i < 0 {
			return nil, fmt.Errorf("parse step %q: want an actor and an operation of the table", part)
		}
		index, err := strconv.Atoi(words[2])
		if err != nil || index < 0 || index >= fileCount {
			return nil, fmt.Errorf("parse step %q: want a file from 0 to %d", part, fileCount-1)
		}
		s = append(s, step{words[0], ops[i], index})
	}
	return s, nil
}

// shrink removes ever shorter stretches of steps for as long as the rest fails. A run takes seconds,
// which is too long for the thousands of attempts that rapid's own shrinking makes.
func shrink(s script, fails func(script) bool) script {
	for size := max(len(s)/2, 1); size > 0; size /= 2 {
		for end := len(s); end > 0; end -= size {
			if rest := slices.Concat(s[:max(end-size, 0)], s[end:]); fails(rest) {
				s = rest
			}
		}
	}
	return s
}
