package gateway

import (
	"net/url"
	"slices"
	"strings"
)

// boxoQuery returns the query without the parameter "uri". Boxo would take that for a request to
// the URI router on every path, also where it belongs to a site. The router is handler.open.
// It also adds the scope that entity-bytes implies, without which boxo sends the whole DAG.
func boxoQuery(query string) string {
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		key, _ = url.QueryUnescape(key)
		return key == "uri"
	})

	values, _ := url.ParseQuery(query) // like boxo, skip the pairs that do not parse
	if values.Has("entity-bytes") && !values.Has("dag-scope") {
		pairs = append(pairs, "dag-scope=entity")
	}
	return strings.Join(pairs, "&")
}

// keepQuery returns the location of one of boxo's redirects with the request's query, byte for
// byte. Boxo escapes the query a second time when it adds a slash, and sorts and re-encodes it in
// other redirects. Parameters that a _redirects rule adds stay in front.
func keepQuery(location, query string) string {
	if query == "" {
		return location
	}

	seen := boxoQuery(query)
	location, fragment, hasFragment := strings.Cut(location, "#")
	location, merged, _ := strings.Cut(location, "?")

	// Unless boxo has merely escaped the query, it has merged it with a rule's parameters. Removing the request's
	// values, which come last for each key, leaves those of the rule.
	if merged != url.PathEscape(seen) {
		added, _ := url.ParseQuery(merged) // like boxo, skip the pairs that do not parse
		asked, _ := url.ParseQuery(seen)
		for key, values := range asked {
			added[key] = added[key][:max(0, len(added[key])-len(values))]
		}
		if own := added.Encode(); own != "" {
			query = own + "&" + query
		}
	}

	if hasFragment {
		query += "#" + fragment
	}
	return location + "?" + query
}
