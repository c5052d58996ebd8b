package node_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestRestoreRefusesWiderOptions(t *testing.T) {
	key, other := randomBytes(1, 32), randomBytes(2, 32)
	outside := writeIn(t, t.TempDir(), "swarm.key", hex.EncodeToString(key))
	for name, c := range map[string]struct {
		settings    string
		ranWith     []byte
		wider, same node.Options
	}{
		"psk_file":         {settings: `psk_file = "swarm.key"`, same: node.Options{PSK: key}},
		"psk_file outside": {settings: "psk_file = '" + outside + "'", wider: node.Options{PSK: other}, same: node.Options{PSK: key}},
		"Options.PSK":      {ranWith: key, wider: node.Options{PSK: other}, same: node.Options{PSK: key}},
		"network":          {settings: `network = "firm"`, same: node.Options{Network: "firm"}},
		"provide":          {settings: `provide = "off"`, same: node.Options{NoProvide: true}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBackedUp(t)
			writeIn(t, b.repo, "config.toml", c.settings)
			writeIn(t, b.repo, "swarm.key", hex.EncodeToString(key))
			must.Succeed(t, must.Get(node.Open(t.Context(), node.Options{Repo: b.repo, Offline: true, PSK: c.ranWith})).Close())
			b.run(t, nil)
			stream, _ := streamOf(t, b.repo)

			c.wider.Offline, c.same.Offline = true, true
			for _, source := range []string{b.repo, b.backup, fileWith(t, stream)} {
				n := must.Get(node.Open(t.Context(), c.wider))
				_, err := n.Restore(t.Context(), []string{source}, node.RestoreOptions{})
				if !errors.Is(err, node.ErrSettings) || len(pinsOf(t, n)) > 0 || here(t, n, b.root) {
					t.Errorf("%s into a wider node: %v, with the pins %v", source, err, pinsOf(t, n))
				}
				must.Succeed(t, n.Close())

				n = must.Get(node.Open(t.Context(), c.same))
				if res, err := n.Restore(t.Context(), []string{source}, node.RestoreOptions{}); err != nil || res.Pins != 1 {
					t.Errorf("%s: got %+v, %v", source, res, err)
				}
				must.Succeed(t, n.Close())
			}
		})
	}
}

func TestRestoreKeepsTheRestrictionsOfTheLastRun(t *testing.T) {
	b := newBackedUp(t)
	flags := map[string]string{"network": "lab", "provide": "false"}
	must.Succeed(t, unrelayed(t, node.Options{Repo: b.repo, Restrictions: flags}).Close())
	b.run(t, nil)

	for _, o := range []node.RestoreOptions{{}, {Settings: true}} {
		n := must.Get(node.Open(t.Context(), node.Options{Repo: t.TempDir(), Offline: true, Network: "lab"}))
		if _, err := n.Restore(t.Context(), []string{b.backup}, o); !errors.Is(err, node.ErrSettings) {
			t.Errorf("%+v into a node that announces: %v", o, err)
		}
		must.Succeed(t, n.Close())
	}

	n := must.Get(node.Open(t.Context(), node.Options{Offline: true, Network: "lab", NoProvide: true}))
	defer n.Close()
	if res, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{}); err != nil || res.Pins != 1 {
		t.Errorf("got %+v, %v", res, err)
	}
}

func TestBackupHasAKeyFromOutsideTheRepo(t *testing.T) {
	b, key := newBackedUp(t), randomBytes(1, 32)
	outside := writeIn(t, t.TempDir(), "swarm.key", hex.EncodeToString(key))
	writeIn(t, b.repo, "config.toml", "psk_file = '"+outside+"'")
	b.run(t, nil)
	must.Succeed(t, os.Remove(outside))

	saved := func() (s node.SavedSettings) {
		n := offline(t)
		must.Get(n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{Adopt: func(given node.SavedSettings) error {
			if s = given; len(pinsOf(t, n)) > 0 {
				t.Error("a pin has come before the settings")
			}
			return nil
		}}))
		return s
	}
	if s := saved(); !s.Private || !bytes.Equal(s.PSK, key) {
		t.Errorf("got %+v", s)
	}
	must.Succeed(t, os.Remove(filepath.Join(b.backup, repodir.PSKCopyName))) // as in a backup of release 0.6
	if s := saved(); !s.Private || s.PSK != nil || s.Fits(nil) {
		t.Errorf("without the copy: got %+v", s)
	}
}

func TestArchiveWithoutItsSettingsPublishesNothing(t *testing.T) {
	b := newBackedUp(t)
	const first = "# The office\n"
	writeIn(t, b.repo, "config.toml", first+`network = "firm"`)
	stream, _ := streamOf(t, b.repo)
	n := offline(t)
	_, err := n.Restore(t.Context(), []string{fileWith(t, stream[:bytes.Index(stream, []byte(first))+len(first)])}, node.RestoreOptions{})
	if p := pinsOf(t, n)[b.root]; !errors.Is(err, node.ErrArchiveDamaged) || !p.Private {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestBansReturnWithoutTheSettings(t *testing.T) {
	b, thief := newBackedUp(t), unrelayed(t, node.Options{})
	b.with(t, func(n *node.Node) { must.Succeed(t, n.BanPeer(t.Context(), thief.ID())) })
	n := unrelayed(t, node.Options{})
	must.Get(n.Restore(t.Context(), []string{b.repo}, node.RestoreOptions{}))
	if err := n.Connect(t.Context(), thief.Addrs()[0]); !errors.Is(err, node.ErrBanned) {
		t.Errorf("dial the banned peer: %v", err)
	}
}
