package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// keysMax bounds the keys that were issued and not used. The oldest goes first.
const keysMax = 16

// keys are secrets for use in an address. Each yields its value once.
type keys[T any] struct {
	mu   sync.Mutex // guards list
	list []keyed[T]
}

type keyed[T any] struct {
	key   string
	value T
}

func (k *keys[T]) issue(value T) string {
	key := rand.Text()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.list = append(k.list, keyed[T]{key, value})
	if len(k.list) > keysMax {
		k.list = k.list[1:]
	}
	return key
}

func (k *keys[T]) use(key string) (value T, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.IndexFunc(k.list, func(x keyed[T]) bool { return sameSecret(x.key, key) })
	if i < 0 {
		return value, false
	}
	value = k.list[i].value
	k.list = slices.Delete(k.list, i, i+1)
	return value, true
}

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// bearer returns the credential of a request, or "".
func bearer(r *http.Request) string {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(secret)
}
