package scan

import "strings"

// IsSensitive reports whether a file or folder of this name often holds secrets.
func IsSensitive(name string, folder bool) bool {
	template := name == ".env.example" || name == ".env.sample" || name == ".env.template"
	return name == ".git" || !folder && !template && (name == ".env" || strings.HasPrefix(name, ".env."))
}
