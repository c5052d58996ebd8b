package repo

import (
	"bytes"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/pskfile"
	"github.com/p2pnode/p2pnode/kubo"
	"github.com/p2pnode/p2pnode/node"
)

// swarmKeyName is the copy of a private network's key in the repo. It differs from Kubo's name because a relative
// psk_file is first looked for in the current folder.
const swarmKeyName = "kubo-swarm.key"

// configure takes Kubo's settings and identity. It runs before any content is copied, so that an interrupted import
// cannot leave a private swarm's content in a repo of another network. It refuses before it changes anything.
func (k *kuboImport) configure(n *node.Node) error {
	c, err := config.Load(k.dir)
	if err != nil {
		return err
	}

	stats := n.Stats()
	hasDocs := stats.Docs != nil && stats.Docs.Docs > 0
	// Without --settings only an empty repo takes settings: another network would publish its content, or cut it off
	// from its peers.
	fresh := !hasDocs && stats.Pins == 0 && stats.Store.Blocks == 0
	takes := func(key string) bool { return k.settings || (fresh && !c.IsSet(key)) }

	// Run the checks that can refuse the import.
	swarmKey, err := k.newSwarmKey(c, takes("psk_file"))
	if err != nil {
		return err
	}
	identity, err := k.newIdentity(n, hasDocs)
	if err != nil {
		return err
	}
	kuboKey, _ := k.from.SwarmKey() // newSwarmKey has read it
	t := k.from.Translate(k.identity)
	if t.Unannounced != "" && !k.noContent && !takes("provide") && !c.IsSet("provide") {
		return &control.Error{Code: control.CodeConfig, Message: "Kubo did not announce its pins (" + t.Unannounced + "), and this repo would",
			Hint: "import into a new repo with --repo, use --settings, or decide first: p2pnode config set provide false (or true)"}
	}
	if !t.Public && kuboKey == nil && c.Network == dht.NetworkPublic && len(c.Bootstrap) == 0 && c.PSKFile == "" {
		k.remark("Kubo did not use the public network's bootstrap peers, and this repo does; check the settings network and provide before the daemon starts")
	}

	// Then write the swarm key, the settings, and last the identity.
	if swarmKey != nil {
		if _, err := keyfile.ReplaceFile(filepath.Join(k.dir, swarmKeyName), swarmKey); err != nil {
			return err
		}
		if err := k.save(kubo.Setting{Key: "psk_file", Value: swarmKeyName}); err != nil {
			return err
		}
	}
	if err := k.takeSettings(c, t, takes); err != nil || identity == nil {
		return err
	}
	former, err := keyfile.ReplaceKey(filepath.Join(k.dir, "key"), identity)
	if err == nil && !fresh {
		k.Note("the previous key was saved as %s; tickets that were issued with it no longer work", env.Display(former))
	}
	return err
}

// newSwarmKey returns Kubo's swarm.key if the repo has to take it.
func (k *kuboImport) newSwarmKey(c *config.Config, mayTake bool) ([]byte, error) {
	file, err := k.from.SwarmKey()
	if err != nil || file == nil {
		return nil, err
	}
	key, err := pskfile.Decode(file)
	if err != nil {
		return nil, &control.Error{Code: control.CodeConfig, Message: "read Kubo's swarm.key: " + err.Error()}
	}
	if o, err := c.NodeOptions(k.dir, nil); err == nil && bytes.Equal(o.PSK, key) {
		return nil, nil
	}
	if !mayTake || c.Internet {
		return nil, &control.Error{Code: control.CodeConfig, Message: "Kubo was in a private swarm, and this repo would serve its content in another network",
			Hint: "import into a new repo with --repo, or move this repo into the swarm with --settings and the setting internet off"}
	}
	return file, nil
}

// newIdentity returns Kubo's private key if the repo has to take it.
func (k *kuboImport) newIdentity(n *node.Node, hasDocs bool) ([]byte, error) {
	if !k.identity {
		return nil, nil
	}
	data, id, err := k.from.PrivateKey()
	if err != nil || id == n.ID() {
		return nil, err
	}
	if hasDocs {
		return nil, &control.Error{Code: control.CodeUsage, Message: "take Kubo's identity: this repo has documents, whose roles depend on its own key",
			Hint: "import into a new repo with --repo, or leave out --identity"}
	}
	if key, err := id.ExtractPublicKey(); err != nil || key.Type() != crypto.Ed25519 {
		k.Warn("Kubo's identity is not an Ed25519 key, so this node cannot have documents")
	}
	return data, nil
}

// takeSettings saves each translated setting that differs from the repo's, if takes allows that, and otherwise reports
// it. An invalid setting that would be taken is an error, since its default could expose the node. Only announce is
// skipped with a remark.
func (k *kuboImport) takeSettings(c *config.Config, t kubo.Translation, takes func(key string) bool) error {
	for _, s := range t.Settings {
		want, err := config.Parse(s.Key, s.Value)
		here, _ := c.Find(s.Key) // Parse fails for an unknown key too
		switch {
		case err != nil && s.Key == "announce":
			k.remark("not imported: " + err.Error())
		case err != nil && takes(s.Key): // the defaults are the public bootstrap peers, and all interfaces
			return &control.Error{Code: control.CodeConfig, Message: "import Kubo's settings: " + err.Error(), Hint: "correct Kubo's config, or set it here first: p2pnode config set " + s.Key + " VALUE"}
		case err != nil || config.Format(want) == config.Format(here.Value()):
		case takes(s.Key):
			if err := k.save(s); err != nil {
				return err
			}
		default:
			k.remark("not imported: the setting " + s.Key + " = " + s.Value + " (use --settings)")
		}
	}
	k.remark(t.Notes...)
	return nil
}

// remark reports differences from Kubo, also with --quiet and in JSON.
func (k *kuboImport) remark(notes ...string) {
	k.done.Notes = append(k.done.Notes, notes...)
	for _, note := range notes {
		k.Warn("%s", note)
	}
}

func (k *kuboImport) save(s kubo.Setting) error {
	if err := config.Save(k.dir, s.Key, s.Value); err != nil {
		return err
	}
	k.done.Settings = append(k.done.Settings, s)
	k.Note("set %s = %s", s.Key, env.Display(s.Value))
	return nil
}
