package repair

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// PathKey identifies an object.
func PathKey(path []Name) string {
	var key []byte
	for _, n := range path {
		key = append(append(key, n.Key...), 0xff, byte(n.Kind)) // keys are UTF-8
	}
	return string(key)
}

// beside returns the path of another kind under the same key.
func beside(path []Name, kind commit.Kind) []Name {
	last := len(path) - 1
	return append(slices.Clone(path[:last]), Name{path[last].Key, kind})
}

// namesOf returns the names that lead to an object of a commit.
func namesOf(objects []commit.Object, i int) []Name {
	if i < 0 {
		return nil
	}
	return append(namesOf(objects, objects[i].Parent), Name{objects[i].Key, objects[i].Kind})
}

// isBelow reports whether a path is another, or leads through it.
func isBelow(path, above []Name) bool {
	return len(path) >= len(above) && slices.Equal(path[:len(above)], above)
}

// hasPrefixIn reports whether a set has the PathKey of an object, or of a map above it.
func hasPrefixIn(path []Name, set map[string]bool) bool {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if set[PathKey(path)] {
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
	return append(slices.Clip(item), Name{docitem.LiveKey, commit.Register})
}

func placeOf(item []Name) []Name {
	return append(slices.Clip(item), Name{docitem.PlaceKey, commit.Register})
}

// isLiveKey reports whether a path leads to the register that makes an item exist.
func isLiveKey(path []Name) bool { return slices.Equal(path, liveKeyOf(recordOf(path))) }
