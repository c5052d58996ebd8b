package docedit

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ErrUnknownBlob means that a list holds an object other than one of the attachments that it replaces.
var ErrUnknownBlob = errors.New("an object in an array must be an unchanged attachment of the replaced value")

// Blobs yields the attachments in a value of Doc.Get, with their paths below it, in order. An index is a key.
func Blobs(v any) iter.Seq2[[]string, commit.Blob] {
	return func(yield func([]string, commit.Blob) bool) { walk(nil, v, yield) }
}

func walk(path []string, v any, yield func([]string, commit.Blob) bool) bool {
	switch v := v.(type) {
	case commit.Blob:
		return yield(slices.Clone(path), v)
	case []any:
		for i, element := range v {
			if b, ok := element.(commit.Blob); ok && !walk(append(path, strconv.Itoa(i)), b, yield) {
				return false
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if !walk(append(path, key), v[key], yield) {
				return false
			}
		}
	}
	return true
}

// revive returns v with the attachments of old in place of their JSON, which lacks the key. So a value can be read as
// JSON, rearranged and written back.
func revive(old, v any) (any, error) {
	known := make(map[string]commit.Blob)
	for _, b := range Blobs(old) {
		known[encode(b)] = b
	}
	return reviveFrom(known, v)
}

func reviveFrom(known map[string]commit.Blob, v any) (_ any, err error) {
	switch v := v.(type) {
	case []any:
		list := slices.Clone(v)
		for i, element := range list {
			if _, isObject := element.(map[string]any); !isObject {
				continue
			}
			b, ok := known[encode(element)]
			if !ok {
				return nil, ErrUnknownBlob
			}
			list[i] = b
		}
		return list, nil
	case map[string]any:
		if _, ok := v["attachment"].(string); ok {
			if b, ok := known[encode(v)]; ok {
				return b, nil
			}
		}
		members := make(map[string]any, len(v))
		for key, member := range v {
			if members[key], err = reviveFrom(known, member); err != nil {
				return nil, err
			}
		}
		return members, nil
	}
	return v, nil
}
