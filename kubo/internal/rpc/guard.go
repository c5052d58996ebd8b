package rpc

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Credential is the digest of an accepted Authorization header. Digests are compared, so timing reveals no length.
type Credential [sha256.Size]byte

// ParseCredential reads the forms of Kubo's --api-auth: "bearer:TOKEN", "basic:USER:PASSWORD" and "basic:BASE64".
// Its errors do not quote the text.
func ParseCredential(text string) (Credential, error) {
	scheme, secret, _ := strings.Cut(text, ":")
	if scheme == "basic" {
		if decoded, err := base64.StdEncoding.DecodeString(secret); err == nil {
			secret = string(decoded)
		}
		if _, password, _ := strings.Cut(secret, ":"); password != "" {
			return credentialOf("basic " + base64.StdEncoding.EncodeToString([]byte(secret))), nil
		}
	}
	if scheme == "bearer" && strings.TrimSpace(secret) != "" {
		return credentialOf("bearer " + secret), nil
	}
	return Credential{}, errors.New("a credential is bearer:TOKEN or basic:USER:PASSWORD")
}

func credentialOf(header string) Credential {
	scheme, secret, _ := strings.Cut(header, " ")
	return sha256.Sum256([]byte(strings.ToLower(scheme) + " " + strings.TrimSpace(secret)))
}

// guard decides who may call. Web pages are the threat on loopback: any page can make a browser send a POST there, but
// cannot hide its origin. The Host header is not checked, since containers call by a service's name.
type guard struct {
	credentials []Credential
	origins     []string
}

func newGuard(addr net.Addr, o Options) guard {
	g := guard{credentials: o.Credentials, origins: append([]string{
		"chrome-extension://nibjojkomfdiaoajekhjakgkdhaomnch", // IPFS Companion
		"chrome-extension://hjoieblefckbooibpepigmacodalfndh", // its beta
	}, o.Origins...)}
	if tcp, ok := addr.(*net.TCPAddr); ok {
		hosts := []string{"127.0.0.1", "::1", "localhost"}
		if tcp.IP.IsLoopback() {
			hosts = append(hosts, tcp.IP.String())
		}
		for _, host := range hosts {
			own := net.JoinHostPort(host, strconv.Itoa(tcp.Port))
			g.origins = append(g.origins, "http://"+own, "https://"+own)
		}
	}
	return g
}

// admit reports whether a request may run a command. If not, it has been answered.
func (g guard) admit(w http.ResponseWriter, r *http.Request) bool {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Vary", "Origin")
	if origin := r.Header.Get("Origin"); origin != "" && g.allows(origin) {
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Allow-Methods", "POST")
		h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, X-Requested-With")
		h.Set("Access-Control-Expose-Headers", "X-Stream-Output, X-Chunked-Output, X-Content-Length")
	}
	switch {
	case r.Method == http.MethodOptions:
		h.Set("Allow", "OPTIONS, POST")
		w.WriteHeader(http.StatusNoContent)
	case r.Method != http.MethodPost:
		h.Set("Allow", "OPTIONS, POST")
		http.Error(w, "405 - Method Not Allowed: use POST", http.StatusMethodNotAllowed)
	case g.isForeignPage(r):
		http.Error(w, "403 - Forbidden: a web page may call only if the setting kubo_api_origins names its origin", http.StatusForbidden)
	case !g.authenticates(r):
		// 403 as in Kubo. A 401 would make a browser ask for the password, and then send it on any page's behalf.
		h.Set("WWW-Authenticate", "Bearer")
		http.Error(w, "Kubo RPC Access Denied: send a credential of the setting kubo_api_auth, as with ipfs --api-auth", http.StatusForbidden)
	default:
		return true
	}
	return false
}

func (g guard) allows(origin string) bool {
	return slices.Contains(g.origins, origin) || slices.Contains(g.origins, "*")
}

func (g guard) isForeignPage(r *http.Request) bool {
	origin, referer := r.Header.Get("Origin"), r.Referer()
	if origin == "" && referer == "" { // some browsers can be made to send neither; Electron's main process never does
		return strings.HasPrefix(r.UserAgent(), "Mozilla") && !strings.Contains(r.UserAgent(), "Electron")
	}
	if referer != "" {
		if u, err := url.Parse(referer); err != nil || !g.allows(u.Scheme+"://"+u.Host) {
			return true
		}
	}
	return origin != "" && !g.allows(origin)
}

func (g guard) authenticates(r *http.Request) bool {
	sent := credentialOf(r.Header.Get("Authorization"))
	return len(g.credentials) == 0 || slices.ContainsFunc(g.credentials, func(c Credential) bool {
		return subtle.ConstantTimeCompare(c[:], sent[:]) == 1
	})
}
