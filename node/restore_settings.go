package node

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node/internal/backup"
)

// ErrSettings means that Restore has refused content, since this node might serve it to more peers than its repo did.
var ErrSettings = backup.ErrSettings

// SavedSettings are the settings that restricted access to a repo which is being restored.
type SavedSettings struct {
	// Dir holds its config.toml, if it had one, until RestoreOptions.Adopt returns.
	Dir string
	// SameKey means that this repo has its private key.
	SameKey bool
	// Restrictions are those of Options when it was last online, and override config.toml. Those with which this repo
	// was last online too are left out.
	Restrictions map[string]string
	// Network and NoProvide are those of Options, as far as config.toml or Restrictions have set them.
	Network   string
	NoProvide bool
	// Private means that it was in a private network, by config.toml or by Options.PSK.
	Private bool
	// PSKFile is the setting psk_file, or "".
	PSKFile string
	// PSK is the key of that network. It is nil if neither the backup nor this machine has it.
	PSK []byte
	// Fits reports whether a node with that Options.PSK is in the same private network, as far as that is known. It
	// accepts any if there was none.
	Fits func(psk []byte) bool
}

func exportSettings(s backup.Settings) SavedSettings {
	return SavedSettings{Dir: s.Dir, SameKey: s.SameKey, Restrictions: s.Restrictions, Network: s.Network, NoProvide: s.NoProvide,
		Private: s.Private, PSKFile: s.PSKFile, PSK: s.PSK, Fits: s.Fits}
}

// confinement holds the options that limit who gets a node's public content. An offline node has them too.
type confinement struct {
	psk       []byte
	noProvide bool
}

// recordConfinement notes the node's private network and restrictions in its state, and so in its backups. Only an
// online node can lift them.
func (n *Node) recordConfinement(ctx context.Context, o Options) {
	n.confinement = confinement{o.PSK, o.NoProvide}
	if !n.takesWrites() || (o.Offline && len(o.PSK) == 0) {
		return
	}
	err := backup.RecordPSK(ctx, n.state, o.PSK)
	if err == nil && !o.Offline {
		err = backup.RecordRestrictions(ctx, n.state, o.Restrictions)
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot record the settings that restrict access for backups; the next start tries again", "err", err)
	}
}

// checkSettings refuses a repo whose content this node would serve or announce more widely. If the settings were
// replaced, an offline node need not have the options that config.toml sets.
func (n *Node) checkSettings(ctx context.Context, s backup.Settings, replaced bool) error {
	inFile := replaced && n.host == nil

	fits := s.Fits(n.confinement.psk) || (inFile && s.PSKFile != "")
	if !fits && len(n.confinement.psk) == 0 && n.host == nil {
		last, err := backup.RecordedPSK(ctx, n.state)
		if err != nil {
			return err
		}
		fits = s.FitsSum(last)
	}

	isNamed := s.Network != "" && s.Network != DefaultNetwork && s.Network != dht.NetworkPublic
	switch {
	case !fits:
		return fmt.Errorf("%w: the content is of a private network; open the node with its key as Options.PSK", ErrSettings)
	case inFile && len(s.Restrictions) == 0:
		return nil
	case isNamed && s.Network != n.network:
		return fmt.Errorf("%w: the content is of the network %q; open the node with that Options.Network", ErrSettings, s.Network)
	case s.NoProvide && !n.confinement.noProvide:
		return fmt.Errorf("%w: the content was not announced; open the node with Options.NoProvide", ErrSettings)
	}
	return nil
}
