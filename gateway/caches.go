package gateway

import (
	"net/http"
	"strings"
)

// onlyIfCached reports whether that is among the directives of r's Cache-Control.
func onlyIfCached(r *http.Request) bool {
	for _, line := range r.Header["Cache-Control"] {
		for directive := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(directive), "only-if-cached") {
				return true
			}
		}
	}
	return false
}
