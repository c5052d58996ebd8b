package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	for what, data := range map[string]string{
		"as it is":      "é\r\n",
		"with a mark":   "\xef\xbb\xbfé\r\n",
		"little endian": "\xff\xfe\xe9\x00\r\x00\n\x00",
		"big endian":    "\xfe\xff\x00\xe9\x00\r\x00\n",
	} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readText(path); err != nil || string(got) != "é\r\n" {
			t.Errorf("%s: got %q, %v", what, got, err)
		}
	}
}

// A key of a private network is read in all forms of libp2p, whatever editor or shell has saved it.
func TestReadPSK(t *testing.T) {
	const hexKey, base64Key = "0a0d20ff30313233343536373839616263646566303132333435363738390d0a", "Cg0g/zAxMjM0NTY3ODlhYmNkZWYwMTIzNDU2Nzg5DQo="
	key := "\n\r \xff0123456789abcdef0123456789\r\n" // bytes that text would lose
	utf16 := func(text string) string {
		var b strings.Builder
		for _, c := range "\ufeff" + text {
			b.WriteByte(byte(c))
			b.WriteByte(byte(c >> 8))
		}
		return b.String()
	}
	const head = "/key/swarm/psk/1.0.0/\n"
	path := filepath.Join(t.TempDir(), "swarm.key")
	for what, c := range map[string]struct {
		data string
		good bool
	}{
		"hex":                    {hexKey, true},
		"hex in capitals":        {strings.ToUpper(hexKey) + "\r\n", true},
		"base16":                 {head + "/base16/\n" + hexKey + "\n", true},
		"base16 by PowerShell":   {utf16(strings.ReplaceAll(head+"/base16/\n"+hexKey+"\n", "\n", "\r\n")), true},
		"base64 with a mark":     {"\xef\xbb\xbf" + head + "/base64/\n" + base64Key + "\n", true},
		"base64 without padding": {head + "/base64/\n" + strings.TrimRight(base64Key, "="), true},
		"bin":                    {head + "/bin/\n" + key, true},
		"bin from Windows":       {"/key/swarm/psk/1.0.0/\r\n/bin/\r\n" + key + "\r\n", true},
		"base16 in groups":       {" " + head + " /base16/ \n" + hexKey[:32] + " \n" + hexKey[32:], true},
		"base16 and more":        {head + "/base16/\n" + hexKey + "0\n", false},
		"base16 cut off":         {head + "/base16/\n" + hexKey[1:] + "\n", false},
		"only a header":          {head + "/base16/", false},
		"bin and more":           {head + "/bin/\n" + key + "x", false},
		"bin cut off":            {head + "/bin/\n" + key[:31], false},
		"base64 cut off":         {head + "/base64/\n" + base64Key[:40], false},
		"another encoding":       {head + "/base32/\n" + hexKey, false},
		"short":                  {hexKey[2:], false},
		"nothing":                {"", false},
	} {
		if err := os.WriteFile(path, []byte(c.data), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readPSK(path)
		if c.good != (err == nil) || c.good && string(got) != key {
			t.Errorf("%s: got %q, %v", what, got, err)
		}
	}
}

// What is copied from a web page has spaces that TOML does not know. In a value they stay.
func TestReadTOML(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.toml")
	for data, want := range map[string]string{
		"network\u00a0= \"home\"":        "home",
		"network = \"home\u00a0office\"": "home\u00a0office",
	} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readFile(path); err != nil || got["network"] != want {
			t.Errorf("%q: got %q, %v", data, got, err)
		}
	}
}

func TestHugeFilesAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "film")
	if err := os.WriteFile(path, []byte(strings.Repeat(" ", 5<<20)), 0o600); err != nil {
		t.Fatal(err)
	}
	_, asKey := readPSK(path)
	_, asSettings := readFile(path)
	for _, err := range []error{asKey, asSettings} {
		if err == nil || !strings.Contains(err.Error(), "is larger than") {
			t.Errorf("got %v", err)
		}
	}
}
