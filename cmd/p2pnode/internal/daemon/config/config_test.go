package config

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/internal/testbed/doctable"
)

// An empty list of addresses is the default, as the setting says, and not a daemon that nobody
// can reach.
func TestEmptyListen(t *testing.T) {
	for text, want := range map[string]int{"": 0, "listen = []\n": 0, "listen = ['/ip4/127.0.0.1/tcp/0']\n": 1} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, fileName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		o, err := c.NodeOptions(dir, slog.New(slog.DiscardHandler))
		if err != nil || len(o.Listen) != want || want == 0 && o.Listen != nil {
			t.Errorf("%q: listen on %#v, %v", text, o.Listen, err)
		}
	}
}

func TestPrecedence(t *testing.T) {
	dir := t.TempDir()
	for key, text := range map[string]string{"network": "file", "limit_up": "1mbit", "limit_down": "1mbit", "mdns": "false"} {
		if err := Save(dir, key, text); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("P2PNODE_NETWORK", "env")
	t.Setenv("P2PNODE_LIMIT_UP", "2mbit")
	c, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	DefineFlags(f)
	args := "--network flag --no-mdns=false --no-nat-traversal --relay --psk k --gateway-hosts a.test --gateway-hosts b.test"
	if err := errors.Join(f.Parse(strings.Fields(args)), c.ApplyFlags(f)); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"api":           "off default",
		"limit_down":    "1mbit " + filepath.Join(dir, fileName),
		"limit_up":      "2mbit $P2PNODE_LIMIT_UP",
		"network":       "flag --network",
		"mdns":          "true --no-mdns",
		"nat_traversal": "false --no-nat-traversal",
		"relay":         "true --relay",
		"psk_file":      "k --psk",
		"gateway_hosts": "a.test,b.test --gateway-hosts",
	} {
		s, err := c.Find(key)
		if err != nil {
			t.Fatal(err)
		}
		if got := Format(s.Value()) + " " + c.Origin(key); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
}

func TestManualTable(t *testing.T) {
	rows := [][]string{{"key", "default", "meaning"}}
	for _, s := range Default().Settings() {
		if s.Env() != "P2PNODE_"+strings.ToUpper(s.Key) {
			t.Errorf("$%s breaks the manual's rule for variables", s.Env())
		}
		rows = append(rows, []string{doctable.Code(s.Key), doctable.Code(Format(s.Default)), s.Doc})
	}
	doctable.Check(t, "../../../../../docs/reference/configuration.md", "settings", rows)
}
