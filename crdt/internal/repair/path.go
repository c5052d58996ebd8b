package repair

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// beside returns the path of another kind under the same key.
func beside(path []Name, kind commit.Kind) []Name {
	last := len(path) - 1
	return append(slices.Clone(path[:last]), Name{Key: path[last].Key, Kind: kind})
}

// isBelow reports whether a path is another, or leads through it.
func isBelow(path, above []Name) bool {
	return len(path) >= len(above) && slices.Equal(path[:len(above)], above)
}

// hasPrefixIn reports whether a set has the PathKey of an object, or of a map above it.
func hasPrefixIn(path []Name, set map[string]bool) bool {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if set[state.PathKey(path)] {
			return true
		}
	}
	return false
}

// itemsAbove returns the paths of the collections' items that a path leads to or through, the outermost first.
func itemsAbove(path []Name) (items [][]Name) {
	for i := 0; i+1 < len(path); i++ {
		if docitem.HoldsItems(path[i].Key) && path[i+1].Kind == commit.Map {
			i++
			items = append(items, path[:i+1:i+1])
		}
	}
	return items
}

// recordOf returns the innermost item that holds an object, or else the object.
func recordOf(path []Name) []Name {
	if items := itemsAbove(path); len(items) > 0 {
		return items[len(items)-1]
	}
	return path
}

// fieldOf returns the outermost collection that holds an object, or else the object.
func fieldOf(path []Name) []Name {
	if items := itemsAbove(path); len(items) > 0 {
		return path[:max(1, len(items[0])-2)]
	}
	return path
}

func liveKeyOf(item []Name) []Name {
	return append(slices.Clip(item), Name{Key: docitem.LiveKey, Kind: commit.Register})
}

func placeOf(item []Name) []Name {
	return append(slices.Clip(item), Name{Key: docitem.PlaceKey, Kind: commit.Register})
}

// isLiveKey reports whether a path leads to the register that makes an item exist.
func isLiveKey(path []Name) bool { return slices.Equal(path, liveKeyOf(recordOf(path))) }
