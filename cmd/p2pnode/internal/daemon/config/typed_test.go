package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// loadLine loads a configuration of one line, and reads the key file that it names.
func loadLine(t *testing.T, line string) (*Config, error) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, fileName), line+"\n")
	c, err := Load(dir)
	if err == nil {
		_, err = c.NodeOptions(dir, nil)
	}
	return c, err
}

func TestLinesWithOneMeaningAreTaken(t *testing.T) {
	for line, want := range map[string]string{
		`limit_up = 0`:                              "0",
		`limit_up = "10Mbps"`:                       "10Mbps",
		`limit_up = "unlimited"`:                    "unlimited",
		`storage_max = 50_000_000_000`:              "50000000000",
		`storage_max = 5e10`:                        "50000000000",
		`mdns = "false"`:                            "false",
		`mdns = 0`:                                  "false",
		`relay = "Yes"`:                             "true",
		`network = 2026`:                            "2026",
		`gateway = false`:                           "off",
		`gateway = 8081`:                            "127.0.0.1:8081",
		`api = "http://127.0.0.2:5001/"`:            "127.0.0.2:5001",
		`log_level = "WARNING "`:                    "warn",
		`log_format = "JSON"`:                       "json",
		`listen = "/ip4/127.0.0.1/tcp/0"`:           "/ip4/127.0.0.1/tcp/0",
		`announce = ["/dns4/bücher.example/tcp/1"]`: "/dns4/xn--bcher-kva.example/tcp/1",
		`gateway_hosts = "Bücher.example:80, a.io"`: "xn--bcher-kva.example:80,a.io",
		`gateway_subdomains = ["例え.example"]`:       "xn--r8jz45g.example",
	} {
		c, err := loadLine(t, line)
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		if s, _ := c.Find(strings.Fields(line)[0]); Format(s.Value()) != want {
			t.Errorf("%s: %v, want %s", line, s.Value(), want)
		}
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	for line, want := range map[string]string{
		`gateway_hosts = ["“a.example”"]`:   "curly quote",
		`psk_file = "“psk.key”"`:            "curly quote",
		`network = "my–net"`:                "typographic dash",
		"network = \"net\u200b\"":           "invisible",
		`psk_file = "C:\Users\ann\psk.key"`: "backslash",
		`psk_file = "C:\new\test.key"`:      "backslash",
		`psk_file = "$HOME/psk.key"`:        "not expanded",
		`psk_file = "missing.key"`:          "current folder, then the repo",
		`storage_max = "1,500GB"`:           "write 1500 or 1.5",
		`limit_up = "2mb"`:                  "bits or bytes",
		"[node]\nmdns = false":              "is a table",
	} {
		_, err := loadLine(t, line)
		if e, ok := err.(*Error); !ok || !strings.Contains(e.Message+e.Hint, want) {
			t.Errorf("%s: %#v, want %q", line, err, want)
		}
	}
}

// A line that is no TOML is refused with its position, and without its value, which may be a password.
func TestSyntaxErrorsNameThePlace(t *testing.T) {
	for _, line := range []string{
		`network = “sesame”`, `network = "sesame”`, `network ＝ "sesame"`, `storage_max = 1,5GB`, `traces = http://me:sesame@host`,
		`mdns = False`, `mdns: false`, `; comment`, "# caf\xe9",
	} {
		_, err := loadLine(t, line)
		e, ok := errors.AsType[*Error](err)
		if !ok || !strings.Contains(e.Message, fileName+":1:") || strings.Contains(e.Message+e.Hint, "sesame") {
			t.Errorf("%s: %#v, want its position and not its value", line, err)
		}
	}
}

func TestEnvironmentKeepsItsQuotesOut(t *testing.T) {
	t.Setenv("P2PNODE_STORAGE_MAX", "\"1,5GB\"\r")
	if c, err := Load(t.TempDir()); err != nil || c.StorageBytes() != 1.5e9 {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestPSKFileIsFound(t *testing.T) {
	home, repo := t.TempDir(), filepath.Join(t.TempDir(), "repo")
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	if err := os.Mkdir(repo, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(home, "psk.key"), fmt.Sprintf("%064d", 1))
	write(t, filepath.Join(repo, "psk.key"), fmt.Sprintf("%064d", 2))
	wantKey := func(what string, last byte) {
		t.Helper()
		c, err := Load(repo)
		if err != nil {
			t.Fatal(err)
		}
		if o, err := c.NodeOptions(repo, nil); err != nil || o.PSK[len(o.PSK)-1] != last {
			t.Errorf("%s: key %x, %v", what, o.PSK, err)
		}
	}
	elsewhere := t.TempDir()
	save := func(from, name string) {
		t.Helper()
		t.Chdir(from)
		if err := Save(repo, "psk_file", name); err != nil {
			t.Fatal(err)
		}
		if err := os.Chdir(elsewhere); err != nil { // t.Chdir would keep the folder open
			t.Fatal(err)
		}
	}
	save(repo, "~/psk.key")
	wantKey("below ~", 1)
	save(home, "psk.key")
	wantKey("outside the repo", 1)
	save(repo, "./psk.key")
	if err := os.Rename(repo, repo+"2"); err != nil {
		t.Fatal(err)
	}
	repo += "2"
	wantKey("in a moved repo", 2)
	save(repo, "")
	t.Setenv("P2PNODE_PSK_FILE", "psk.key")
	wantKey("named by the environment", 2)
}
