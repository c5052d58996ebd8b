package localuser

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestOwns(t *testing.T) {
	const www, postgres, packaged, ann, bob, nginx, caddy, unlisted, dynamic, ldap = 33, 105, 998, 1000, 1001, 1002, 1003, 1337, 62000, 200500
	etc := fstest.MapFS{"passwd": {Data: []byte(`# accounts
postgres:x:105:105::/:/bin/bash
ann:x:1000:1000::/home/ann:/bin/bash
bob:x:1001:1001::/home/bob:
nginx:x:1002:1002::/:/sbin/nologin
caddy:x:1003:1003::/:/bin/false
nobody:x:65534:65534::/:/bin/sh`)}}

	for self, owners := range map[int][]int{
		root:     {root},
		ann:      {ann},
		unlisted: {unlisted},
		ldap:     {ldap},
		packaged: {packaged, root, ann, bob},
		dynamic:  {dynamic, root, ann, bob},
		nobody:   {root, ann, bob},
	} {
		for _, user := range []int{root, www, postgres, packaged, ann, bob, nginx, caddy, unlisted, dynamic, nobody, ldap} {
			if got := Owns(etc, user, self); got != slices.Contains(owners, user) {
				t.Errorf("user %d owns a program of user %d: %t", user, self, got)
			}
		}
	}
}
