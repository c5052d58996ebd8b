package main

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/app/config"
	"github.com/p2pnode/p2pnode/internal/kuboimport"
	"github.com/p2pnode/p2pnode/internal/repo"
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
	// Another network would publish what the repo holds, or cut it off from its peers.
	fresh := !hasDocs && stats.Pins == 0 && stats.Store.Blocks == 0
	takes := func(key string) bool { return k.settings || fresh && !c.IsSet(key) }
	swarmKey, err := k.newSwarmKey(c, takes("psk_file"))
	if err != nil {
		return err
	}
	identity, err := k.newIdentity(n, hasDocs)
	if err != nil {
		return err
	}
	if swarmKey != nil {
		if _, err := repo.ReplaceFile(filepath.Join(k.dir, swarmKeyName), swarmKey); err != nil {
			return err
		}
		if err := k.save(kuboimport.Setting{Key: "psk_file", Value: swarmKeyName}); err != nil {
			return err
		}
	}
	kuboKey, _ := k.from.SwarmKey() // newSwarmKey has read it
	if err := k.takeSettings(c, kuboimport.Translate(k.from.Config, kuboKey != nil, k.identity), takes); err != nil || identity == nil {
		return err
	}
	former, err := repo.ReplaceKey(filepath.Join(k.dir, "key"), identity)
	if err == nil && !fresh {
		k.note("the previous key was saved as %s; tickets that were issued with it no longer work", display(former))
	}
	return err
}

// newSwarmKey returns Kubo's swarm.key if the repo has to take it.
func (k *kuboImport) newSwarmKey(c *config.Config, mayTake bool) ([]byte, error) {
	file, err := k.from.SwarmKey()
	if err != nil || file == nil {
		return nil, err
	}
	key, err := config.DecodePSK(file)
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
	data, id, err := k.from.Config.PrivateKey()
	if err != nil || id == n.ID() {
		return nil, err
	}
	if hasDocs {
		return nil, &control.Error{Code: control.CodeUsage, Message: "take Kubo's identity: this repo has documents, whose roles depend on its own key",
			Hint: "import into a new repo with --repo, or leave out --identity"}
	}
	if key, err := id.ExtractPublicKey(); err != nil || key.Type() != crypto.Ed25519 {
		k.warn("Kubo's identity is not an Ed25519 key, so this node cannot have documents")
	}
	return data, nil
}

func (k *kuboImport) takeSettings(c *config.Config, t kuboimport.Translation, takes func(key string) bool) error {
	for _, s := range t.Settings {
		want, err := config.Parse(s.Key, s.Value)
		here, _ := c.Find(s.Key) // Parse fails for an unknown key too
		switch {
		case err != nil && slices.Contains([]string{"listen", "announce"}, s.Key):
			k.warn("not imported: %v", err)
		case err != nil && takes(s.Key): // without its bootstrap peers the node would join the public network
			return &control.Error{Code: control.CodeConfig, Message: "import Kubo's settings: " + err.Error(), Hint: "correct Kubo's config, or set it here first: p2pnode config set " + s.Key + " VALUE"}
		case err != nil || config.Format(want) == config.Format(here.Value()):
		case takes(s.Key):
			if err := k.save(s); err != nil {
				return err
			}
		default:
			k.note("not imported: the setting %s = %s (use --settings)", s.Key, display(s.Value))
		}
	}
	for _, note := range t.Notes {
		k.note("%s", display(note))
	}
	return nil
}

func (k *kuboImport) save(s kuboimport.Setting) error {
	if err := config.Save(k.dir, s.Key, s.Value); err != nil {
		return err
	}
	k.done.Settings = append(k.done.Settings, s)
	k.note("set %s = %s", s.Key, display(s.Value))
	return nil
}
