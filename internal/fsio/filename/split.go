package filename

import (
	"path"
	"strings"
)

// Split cuts a name before its extension. A leading dot starts none, and ".tar.gz" is one.
func Split(name string) (stem, ext string) {
	stem = strings.TrimSuffix(strings.TrimSuffix(name, path.Ext(name)), ".tar")
	if stem == "" {
		return name, ""
	}
	return stem, name[len(stem):]
}
