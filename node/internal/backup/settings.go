package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	ds "github.com/ipfs/go-datastore"
	"github.com/pelletier/go-toml/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/pskfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// A public root is served to the node's whole network, so the settings that define that network are part of its
// audience. A backup has them, and a restore adopts no root before its target has accepted them.

const (
	settingsName = "config.toml"
	// peerOrders is where the state has the peers that were banned or allowed by hand.
	peerOrders = "/standing"
	// pskSumKey is where the state has the sumPSK of the private network in which the node has last run. A flag or a
	// program can name that network without a trace in the settings.
	pskSumKey = "/private-network"
	// restrictionsKey is where it has the other settings that such a run got from elsewhere than config.toml, as JSON.
	restrictionsKey = "/restrictions"
)

// ErrSettings means a restore that might serve content to more peers than its repo did.
var ErrSettings = errors.New("the settings that restrict access would be lost")

// Settings restricted access to an old repo. node.SavedSettings explains the fields.
type Settings struct {
	Dir          string
	SameKey      bool
	Restrictions map[string]string
	Network      string
	NoProvide    bool
	Private      bool
	PSKFile      string
	PSK          []byte
	pskSum       []byte // nil if the key is unknown
}

// Fits reports whether a node with a key, or with none, is in the old repo's private network, as far as that is known.
func (s Settings) Fits(psk []byte) bool {
	return !s.Private || (len(psk) > 0 && s.FitsSum(sumPSK(psk)))
}

// FitsSum is Fits for the result of RecordedPSK, if the old repo was in a private network.
func (s Settings) FitsSum(sum []byte) bool {
	return sum != nil && (s.pskSum == nil || bytes.Equal(sum, s.pskSum))
}

// sumPSK identifies a private network without revealing its key.
func sumPSK(key []byte) []byte {
	sum := sha256.Sum256(slices.Concat([]byte("p2pnode private network\x00"), key))
	return sum[:]
}

// RecordedPSK returns the sumPSK that RecordPSK has stored, or nil.
func RecordedPSK(ctx context.Context, state ds.Read) ([]byte, error) {
	return recorded(ctx, state, pskSumKey)
}

// RecordPSK notes in a node's state that it runs in the private network with a key, or in none.
func RecordPSK(ctx context.Context, state ds.Datastore, key []byte) error {
	if len(key) == 0 {
		return record(ctx, state, pskSumKey, nil)
	}
	return record(ctx, state, pskSumKey, sumPSK(key))
}

// RecordRestrictions notes in a node's state the settings that override its config.toml.
func RecordRestrictions(ctx context.Context, state ds.Datastore, settings map[string]string) error {
	if len(settings) == 0 {
		return record(ctx, state, restrictionsKey, nil)
	}
	text, _ := json.Marshal(settings) // these types cannot fail
	return record(ctx, state, restrictionsKey, text)
}

func recordedRestrictions(ctx context.Context, state ds.Read) (settings map[string]string, _ error) {
	text, err := recorded(ctx, state, restrictionsKey)
	if err != nil || text == nil {
		return nil, err
	}
	err = json.Unmarshal(text, &settings)
	return settings, err
}

// recorded returns nil for a missing key.
func recorded(ctx context.Context, state ds.Read, key string) ([]byte, error) {
	value, err := state.Get(ctx, ds.NewKey(key))
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	return value, err
}

// record stores a value, or deletes the key for nil. It writes only a change, so that most starts cost no sync.
func record(ctx context.Context, state ds.Datastore, key string, value []byte) error {
	old, err := recorded(ctx, state, key)
	switch {
	case err != nil || bytes.Equal(old, value):
		return err
	case value == nil:
		return state.Delete(ctx, ds.NewKey(key))
	}
	return state.Put(ctx, ds.NewKey(key), value)
}

// readSettings reads config.toml in a repo or backup, as leniently as the command line program. It leaves out the key.
func readSettings(dir string) (Settings, error) {
	s := Settings{Dir: dir}
	data, err := readRegular(filepath.Join(dir, settingsName))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	file, err := parseSettings(string(textfile.Decode(data)), "network", "psk_file", "provide")
	if err != nil {
		return s, err
	}

	text := func(key string) string {
		if file[key] == nil {
			return ""
		}
		return strings.Trim(strings.TrimSpace(fmt.Sprint(file[key])), `"'`)
	}
	s.Network, s.PSKFile = text("network"), text("psk_file")
	s.NoProvide = !slices.Contains([]string{"", "true", "t", "1", "yes", "on"}, strings.ToLower(text("provide")))
	s.Private = s.PSKFile != ""
	return s, nil
}

// parseSettings decodes TOML, of which some keys matter. A mistake in the line of another is skipped, as no daemon has
// run with it.
func parseSettings(text string, keys ...string) (file map[string]any, _ error) {
	if toml.Unmarshal([]byte(text), &file) == nil {
		return file, nil
	}
	if strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }) {
		return nil, errors.New("it is damaged")
	}
	file = make(map[string]any)
	for line := range strings.Lines(strings.ReplaceAll(text, "\u00a0", " ")) {
		name, _, _ := strings.Cut(line, "=")
		name = strings.Trim(strings.TrimSpace(name), `"'`)
		if !slices.Contains(keys, name) {
			continue
		}
		if err := toml.Unmarshal([]byte(line), &file); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return file, nil
}

// readRegular reads a small file. A path from the settings may name a device or a pipe, which is not opened.
func readRegular(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > fileSizeMax {
		return nil, fmt.Errorf("%s is no file of up to %d bytes", path, fileSizeMax)
	}
	return os.ReadFile(path)
}

// firstPSK returns the key in the first of some files that has one, or nil.
func firstPSK(paths ...string) []byte {
	for _, path := range paths {
		data, _ := readRegular(path) // no key decodes from nothing
		if key, err := pskfile.Decode(data); err == nil {
			return key
		}
	}
	return nil
}

// pskPaths returns the places at which a daemon on this machine would find the file that psk_file names.
func (s Settings) pskPaths() []string {
	if s.PSKFile == "" {
		return nil
	}
	if below, ok := strings.CutPrefix(filepath.ToSlash(s.PSKFile), "~/"); ok {
		home, _ := os.UserHomeDir() // without one, the file is not found
		return []string{filepath.Join(home, below)}
	}
	if filepath.IsAbs(s.PSKFile) {
		return []string{s.PSKFile}
	}
	return []string{filepath.Join(s.Dir, s.PSKFile), s.PSKFile}
}

// loosePSK returns the key if psk_file names a loose file, which every backup has.
func (s Settings) loosePSK() []byte {
	if s.PSKFile == "" || !isLoose(s.PSKFile) {
		return nil
	}
	return firstPSK(filepath.Join(s.Dir, s.PSKFile))
}

// outsidePSK returns the key of the source's private network, if the loose files lack it.
func (r *run) outsidePSK() []byte {
	s, _ := readSettings(r.Dir) // a backup does not fail for a mistake in the settings
	switch {
	case s.loosePSK() != nil:
		return nil
	case len(r.PSK) > 0:
		return r.PSK
	}
	return firstPSK(s.pskPaths()...)
}

func (r *run) writePSK() error {
	key := r.outsidePSK()
	if key == nil {
		return nil
	}
	return r.writeBytes(repodir.PSKCopyName, pskfile.Encode(key))
}

// findPSK completes the settings of an old repo by its private network's key, as far as that is known.
func (s *Settings) findPSK(recorded []byte) {
	copied := firstPSK(filepath.Join(s.Dir, repodir.PSKCopyName))
	if !s.Private { // the copy may be left from a network that the node has since left
		s.Private, s.pskSum = recorded != nil, recorded
		if copied != nil && bytes.Equal(sumPSK(copied), recorded) {
			s.PSK = copied
		}
		return
	}

	// A backup of release 0.6 has no copy. A full path may also have led into the repo.
	found := firstPSK(append(s.pskPaths(), filepath.Join(s.Dir, filepath.Base(s.PSKFile)))...)
	s.pskSum = recorded
	for _, key := range [][]byte{s.loosePSK(), copied, found} {
		if key != nil {
			s.PSK, s.pskSum = key, sumPSK(key)
			return
		}
	}
}

// override completes the settings of an old repo by its recorded restrictions. It skips those that the target has
// recorded too, whose daemon gets them by the same flags.
func (s *Settings) override(theirs, ours map[string]string) {
	maps.DeleteFunc(theirs, func(key, value string) bool { return ours[key] == value })
	s.Restrictions = theirs
	s.Network = cmp.Or(theirs["network"], s.Network)
	s.NoProvide = s.NoProvide || theirs["provide"] == "false"
}

// mayLackSettings reports whether the settings of a repo may have been in the lost part of a damaged tar. A backup has
// blocks/VERSION after them.
func mayLackSettings(dir string) bool {
	passed := repo.IsBackup(dir) && exists(filepath.Join(dir, "blocks", "VERSION"))
	return !passed && !exists(filepath.Join(dir, settingsName))
}

// admit has the target accept the settings of an old repo, once.
func (r *restore) admit(ctx context.Context, old *oldRepo) error {
	if old.admitted {
		return nil
	}
	s, err := readSettings(old.dir)
	if err != nil && r.o.Settings {
		return nil // the target has the same file by now, and no daemon starts with it
	}
	if err != nil {
		r.refused = true
		return fmt.Errorf("%w: read its %s: %v", ErrSettings, settingsName, err)
	}
	pskSum, pskErr := RecordedPSK(ctx, old.state)
	theirs, err := recordedRestrictions(ctx, old.state)
	if err := cmp.Or(pskErr, err); err != nil && !old.outdated {
		return fmt.Errorf("read its network: %w", err)
	}
	ours, err := recordedRestrictions(ctx, r.State)
	if err != nil {
		return fmt.Errorf("read this repo's network: %w", err)
	}
	s.findPSK(pskSum)
	s.override(theirs, ours)
	s.SameKey, _ = r.sharesKeyWith(old) // hasKeyOf reports a failure

	err = r.o.Admit(s)
	old.admitted, r.refused = err == nil, err != nil
	return err
}

// restoreSettings brings back the settings that restrict access, and on request all others.
func (r *restore) restoreSettings(ctx context.Context, old *oldRepo) error {
	if r.o.Settings {
		if err := r.replaceSettings(old); err != nil {
			return fmt.Errorf("settings: %w", err)
		}
	}
	if err := r.admit(ctx, old); err != nil {
		return err
	}
	err := r.Ban(ctx, old.state)
	if err != nil && old.outdated { // its roots become private pins
		r.skip("banned peers: %v", err)
		return nil
	}
	if err != nil || !r.o.Settings || old.outdated {
		return err
	}
	return addMissing(ctx, r.State, old.state, peerOrders)
}

func (r *restore) replaceSettings(old *oldRepo) error {
	if err := r.restoreLooseFiles(old, isSetting); err != nil || !exists(filepath.Join(old.dir, settingsName)) {
		return err
	}
	return r.restoreFile(old, settingsName, keyfile.ReplaceFile)
}
