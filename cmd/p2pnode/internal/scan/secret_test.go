package scan

import (
	"archive/tar"
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// pemLabel is split so that this file is not taken for a key.
const pemLabel = "-----BEGIN PRIVATE " + "KEY-----"

func TestSecretByName(t *testing.T) {
	for _, name := range strings.Fields(".git .GIT .env .env.local .ENV .env~ .env-prod .envrc prod.env client.p12") {
		if SecretByName(name, false) == "" {
			t.Errorf("%s is no secret", name)
		}
	}
	for _, name := range strings.Fields(".gitignore site.git .env.example .env.local.sample example.env .environment env env.go talk.key id_rsa.pub") {
		if secret := SecretByName(name, false); secret != "" {
			t.Errorf("%s is left out: %s", name, secret)
		}
	}
	if SecretByName(".env", true) != "" {
		t.Error("a Python environment is left out")
	}
}

func TestSecretIn(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	own := must.Get(crypto.UnmarshalEd25519PrivateKey(key))
	recovery := replica.NewRecoveryKey().String()
	data := strings.Repeat("QUJD", 16)
	wide := []byte("\xff\xfe")
	for _, c := range []byte(recovery) {
		wide = append(wide, c, 0)
	}

	for text, want := range map[string]Secret{
		"\ufeff" + pemLabel + "\r\nshort\r\n":                     privateKey,
		"-----BEGIN CERTIFICATE-----\n" + data + "\n" + pemLabel:  privateKey,
		`{"private_key": "` + pemLabel + `\n` + data + `"}`:       privateKey,
		"key: |\n  " + pemLabel + "\n  Proc-Type: 4\n\n  " + data: privateKey,
		"-----BEGIN PGP PRIVATE KEY BLOCK-----\n":                 privateKey,
		"PuTTY-User-Key-File-3: ssh-ed25519\n":                    privateKey,
		"# created\nAGE-SECRET-KEY-1" + data:                      privateKey,
		"/key/swarm/psk/1.0.0/\n/base16/\n":                       privateKey,
		string(must.Get(crypto.MarshalPrivateKey(own))):           privateKey,
		string(must.Get(x509.MarshalPKCS8PrivateKey(key))):        privateKey,
		"p2pnode: keep this:\n" + recovery + "\n":                 recoveryKey,
		strings.ToUpper(recovery[:40] + "\n" + recovery[40:]):     recoveryKey,
		string(wide):                                               recoveryKey,
		"-----BEGIN CERTIFICATE-----\n" + data:                     "",
		"Paste the text from " + pemLabel + " on.":                 "",
		"A recovery key begins with p2precovery":                   "",
		"SQLite format 3\x00" + pemLabel + "\n" + data:             "",
		string(must.Get(crypto.MarshalPublicKey(own.GetPublic()))): "",
		"0": "",
	} {
		if got := SecretIn([]byte(text)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// packed returns the headers of the files and links that a source gives.
func packed(t *testing.T, p *Packer, s Source) (headers []*tar.Header) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must.Succeed(t, errors.Join(p.PackSource(t.Context(), w, s), w.Close()))
	for r := tar.NewReader(&archive); ; {
		h, err := r.Next()
		if err == io.EOF {
			return headers
		}
		must.Succeed(t, err)
		if h.Typeflag != tar.TypeDir {
			headers = append(headers, h)
		}
	}
}

func TestSecretsArePackedOnlyIfNamed(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{".git/config": "", ".gitignore": "!.env", "a/.env": "", "a/key.txt": pemLabel, "a/page.txt": ""} {
		name = filepath.Join(dir, name)
		must.Do(errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o666)))
	}

	for _, c := range []struct {
		path, exclude, want string
		git                 bool
		leftOut             int
	}{
		{want: ".gitignore a/page.txt", leftOut: 3},
		{git: true, want: ".gitignore a/page.txt", leftOut: 2},
		{exclude: "!.env !.git", want: ".git/config .gitignore a/.env a/page.txt", leftOut: 1},
		{exclude: "!*.txt", want: ".gitignore a/key.txt a/page.txt", leftOut: 2},
		{exclude: "* !*/ !*.txt", want: "a/page.txt", leftOut: 2},
		{exclude: "* !/a !key.txt", want: "a/key.txt"},
		{path: "a/key.txt", want: "."},
		{path: ".git", want: "config"},
	} {
		p := New(Options{})
		var names []string
		for _, h := range packed(t, p, Source{Path: filepath.Join(dir, c.path), Ignore: ignore.Options{Exclude: strings.Fields(c.exclude), Git: c.git}}) {
			names = append(names, h.Name)
		}
		if !slices.Equal(names, strings.Fields(c.want)) || len(p.LeftOut().Names) != c.leftOut {
			t.Errorf("%+v: packed %q, and left out %q", c, names, p.LeftOut().Names)
		}
	}
}
