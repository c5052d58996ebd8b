package repo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/pskfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node"
)

// restoredKeyName is the copy of a private network's key in a restored repo, unless it can keep its name.
const restoredKeyName = "restored-swarm.key"

// An adoption gives a repo the settings that restricted access to the content which is restored into it.
type adoption struct {
	*app
	dir      string
	replaces bool // --settings has replaced config.toml already
	// isNew means that the repo has no content of its own, which other settings would cut off from its peers.
	isNew bool

	incomplete error // a denylist that the settings name is missing
}

// holdsNothing reports whether a repo has neither roots nor documents. Blocks do not count, since an interrupted
// restore leaves some.
func holdsNothing(ctx context.Context, b *env.Backend) bool {
	stats := b.Node.Stats()
	hasDocs := stats.Docs != nil && stats.Docs.Docs > 0
	_, shares, err := b.FirstShares(ctx, 0)
	return err == nil && shares == 0 && stats.Pins == 0 && !hasDocs
}

// adopt implements node.RestoreOptions.Adopt. It refuses before it changes anything.
func (d *adoption) adopt(saved node.SavedSettings) error {
	old, err := config.LoadRestrictions(saved.Dir, saved.Restrictions)
	if err != nil && d.replaces {
		d.Warn("no daemon starts until the restored settings are corrected: %v", err)
		return nil
	}
	if err != nil {
		return &control.Error{Code: control.CodeConfig, Message: fmt.Sprintf("%v: %v", node.ErrSettings, err),
			Hint: "correct that file, or restore it as it is with --settings"}
	}
	if !saved.Private && len(old.Denylists) == 0 && len(old.StricterThan(config.Default())) == 0 && old.Network == node.DefaultNetwork {
		return nil // and a mistake in this repo's settings does not matter
	}
	here, err := config.Load(d.dir)
	if err != nil {
		return err
	}

	needsKey, err := d.needsKey(saved, here)
	if err != nil {
		return err
	}
	var taken, left []config.Restriction
	for _, r := range old.StricterThan(here) {
		switch {
		case d.isNew && !here.IsSet(r.Key), d.replaces && !here.IsOverridden(r.Key):
			taken = append(taken, r)
		case r.Confines && (d.isNew || !saved.SameKey || r.Key == "network"): // else the owner has changed it since
			return refusal(fmt.Sprintf("the content was restricted by %s = %s", r.Key, config.Format(r.Value())), r.Key, here)
		default:
			left = append(left, r)
		}
	}

	if needsKey {
		if err := d.takeKey(saved); err != nil {
			return err
		}
	}
	for _, r := range taken {
		if err := d.save(r.Key, config.Format(r.Value())); err != nil {
			return err
		}
	}
	for _, r := range left {
		d.Warn("not restored: the stricter setting %s (use --settings)", r.Key)
	}
	if d.replaces || (saved.SameKey && !d.isNew) {
		return nil
	}
	return d.takeDenylists(saved, old.Denylists, here.Denylists)
}

func refusal(what, key string, here *config.Config) error {
	return fmt.Errorf("%w: %s, and this repo has another %s (%s)", node.ErrSettings, env.Display(what), key, here.Origin(key))
}

// needsKey reports whether the repo has to take the key of a private network, and fails if it may not.
func (d *adoption) needsKey(saved node.SavedSettings, here *config.Config) (bool, error) {
	const what = "the content is of a private network"
	if !saved.Private {
		return false, nil
	}
	if here.Internet {
		return false, fmt.Errorf("%w: %s, which rules out the setting internet (%s)", node.ErrSettings, what, here.Origin("internet"))
	}

	file, err := pskfile.ReadFile(here.PSKFile)
	key, _ := pskfile.Decode(file) // without a key, nothing fits
	isMissing := here.PSKFile != "" && errors.Is(err, fs.ErrNotExist) && !strings.HasPrefix(here.Origin("psk_file"), "$")
	isRestored := filepath.Base(here.PSKFile) == filepath.Base(cmp.Or(saved.PSKFile, restoredKeyName))
	switch {
	case saved.Fits(key):
		return false, nil
	case here.PSKFile == "" && saved.SameKey && saved.PSKFile == "" && !d.isNew: // its daemon gets the key by a flag
		return false, nil
	case here.PSKFile == "" && (d.isNew || d.replaces):
		return true, nil
	case isMissing && isRestored: // the file lay outside the old repo
		return true, nil
	}
	return false, refusal(what, "psk_file", here)
}

// takeKey puts the repo into the private network. If the key is lost, psk_file is set all the same, so that no daemon
// starts in another network.
func (d *adoption) takeKey(saved node.SavedSettings) error {
	if saved.PSK == nil {
		name := cmp.Or(saved.PSKFile, restoredKeyName)
		d.Warn("the content is of a private network, and the backup lacks its key %s, without which no daemon starts; "+
			"copy it from another member, and name it: p2pnode config set psk_file FILE", env.Display(name))
		return d.save("psk_file", name)
	}

	name := restoredKeyName
	if own := saved.PSKFile; d.isFreeName(own) {
		name = own
	}
	if _, err := keyfile.ReplaceFile(filepath.Join(d.dir, name), pskfile.Encode(saved.PSK)); err != nil {
		return err
	}
	return d.save("psk_file", name)
}

// isFreeName reports whether a file of that name can be made in the repo, and would be the one that psk_file finds.
func (d *adoption) isFreeName(name string) bool {
	isPlain := filepath.IsLocal(name) && filepath.Base(name) == name && name[0] != '.' && name[0] != '~'
	return isPlain && repodir.ClassOf(name) == repodir.Unlisted && isAbsent(name) && isAbsent(filepath.Join(d.dir, name))
}

func isAbsent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// takeDenylists adds the configured denylists that this machine has. A backup has copies of all, which the node restores.
func (d *adoption) takeDenylists(saved node.SavedSettings, old, here []string) error {
	lists := here
	for _, path := range old {
		switch {
		case slices.Contains(lists, path):
		case !isAbsent(path):
			lists = append(lists, path)
		case isAbsent(filepath.Join(saved.Dir, repodir.ConfiguredDenylists)):
			d.incomplete = &control.Error{Code: control.CodePartial, Message: "the denylist " + env.Display(path) + " is missing",
				Hint: "put it back, or give up its entries: p2pnode config set denylists FILES"}
			lists = append(lists, path) // so that no daemon starts without it
		}
	}
	if len(lists) == len(here) {
		return nil
	}
	return d.save("denylists", config.Format(lists))
}

func (d *adoption) save(key, value string) error {
	if err := config.Save(d.dir, key, value); err != nil {
		return err
	}
	d.Note("restored the setting %s", key) // a value may be a credential
	return nil
}
