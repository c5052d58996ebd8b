package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multibase"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// signedSizeMax bounds the data of key/sign and key/verify in bytes: Ed25519 needs it in memory.
const signedSizeMax = 16 << 20

// keyCommands lacks key/export and key/rotate, as Kubo's RPC does: no private key leaves through it.
func (s *server) keyCommands() map[string]command {
	list := command{run: spellingKeys(s.keyList), bools: "l", texts: "ipns-base"}
	return map[string]command{
		"key/list":   list,
		"key/ls":     list,
		"key/gen":    {run: spellingKeys(s.keyGen), arg: "name", argsMin: 1, argsMax: 1, texts: "type|t ipns-base", ints: "size|s"},
		"key/import": {run: spellingKeys(s.keyImport), arg: "name", argsMin: 1, argsMax: 1, body: bodyFiles, texts: "format|f ipns-base"},
		"key/rename": {run: spellingKeys(s.keyRename), arg: "name", argsMin: 2, argsMax: 2, bools: "force|f", texts: "ipns-base"},
		"key/rm":     {run: spellingKeys(s.keyRm), arg: "name", argsMin: 1, argsMax: many, body: bodyArgs, bools: "l", texts: "ipns-base"},
		"key/sign":   {run: spellingKeys(s.keySign), body: bodyFiles, texts: "key|k ipns-base"},
		"key/verify": {run: spellingKeys(s.keyVerify), body: bodyFiles, texts: "key|k signature|s ipns-base"},
	}
}

type keyObject struct {
	Name string
	ID   string `json:"Id"`
}

// keySpelling encodes a key's ID in the base that the option ipns-base names.
type keySpelling func(node.Key) keyObject

// spellingKeys reads the option ipns-base before a command runs, so that a bad value changes no key.
func spellingKeys(run func(context.Context, *call, keySpelling) error) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		name := c.text("ipns-base", "base36")
		if name == "b58mh" || name == "v0" {
			return run(ctx, c, func(k node.Key) keyObject { return keyObject{k.Label, k.ID.String()} })
		}
		base, err := multibase.EncoderByName(name)
		if err != nil {
			return fmt.Errorf("read option \"ipns-base\": %w", err)
		}
		return run(ctx, c, func(k node.Key) keyObject { return keyObject{k.Label, peer.ToCid(k.ID).Encode(base)} })
	}
}

// smallFile returns the file in the body, which may have up to limit bytes.
func (c *call) smallFile(limit int64) ([]byte, error) {
	file, err := c.firstFile()
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(file, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("the file has more than %d bytes", limit)
	}
	return data, err
}

func (s *server) keyList(ctx context.Context, c *call, spell keySpelling) error {
	keys, err := s.node.Keys(ctx)
	if err != nil {
		return err
	}
	var list struct{ Keys []keyObject }
	for _, k := range keys {
		list.Keys = append(list.Keys, spell(k))
	}
	return c.reply(list)
}

func (s *server) keyGen(ctx context.Context, c *call, spell keySpelling) error {
	o := node.KeyOptions{Type: c.text("type", "")}
	if size := c.int("size", -1); size != -1 { // Kubo's Go client sends -1 for the default
		o.Bits = int(max(min(size, 1<<20), -1))
	}
	k, err := s.node.GenerateKey(ctx, c.args[0], o)
	if err != nil {
		return err
	}
	return c.reply(spell(k))
}

// keyImport recognises the format by the data, whatever the option says.
func (s *server) keyImport(ctx context.Context, c *call, spell keySpelling) error {
	data, err := c.smallFile(node.KeySizeMax)
	if err != nil {
		return err
	}
	k, err := s.node.ImportKey(ctx, c.args[0], data)
	if err != nil {
		return err
	}
	return c.reply(spell(k))
}

func (s *server) keyRename(ctx context.Context, c *call, spell keySpelling) error {
	was, now, overwrite := c.args[0], c.args[1], false
	k, err := s.node.RenameKey(ctx, was, now, false)
	if errors.Is(err, node.ErrKeyExists) && c.bool("force", false) {
		k, err = s.node.RenameKey(ctx, was, now, true)
		overwrite = true
	}
	if err != nil {
		return err
	}
	return c.reply(map[string]any{"Was": was, "Now": now, "Id": spell(k).ID, "Overwrite": overwrite})
}

func (s *server) keyRm(ctx context.Context, c *call, spell keySpelling) error {
	var list struct{ Keys []keyObject }
	for _, label := range c.args {
		k, err := s.node.RemoveKey(ctx, label)
		if err != nil {
			return err
		}
		list.Keys = append(list.Keys, spell(k))
	}
	return c.reply(list)
}

func (s *server) keySign(ctx context.Context, c *call, spell keySpelling) error {
	data, err := c.smallFile(signedSizeMax)
	if err != nil {
		return err
	}
	k, signature, err := adapter.Of(s.node).SignMessage(ctx, c.text("key", ""), data)
	if err != nil {
		return err
	}
	return c.reply(map[string]any{"Key": spell(k), "Signature": toMultibase(signature)})
}

func (s *server) keyVerify(ctx context.Context, c *call, spell keySpelling) error {
	_, signature, err := multibase.Decode(c.text("signature", ""))
	if err != nil {
		return fmt.Errorf("read option \"signature\": %w", err)
	}
	data, err := c.smallFile(signedSizeMax)
	if err != nil {
		return err
	}
	k, err := s.publicKey(ctx, c.text("key", ""))
	if err != nil {
		return err
	}
	return c.reply(map[string]any{"Key": spell(k), "SignatureValid": adapter.Of(s.node).VerifyMessage(k.Public, data, signature)})
}

// publicKey returns the key with a label, or the one that an IPNS name contains.
func (s *server) publicKey(ctx context.Context, text string) (k node.Key, err error) {
	keys, err := s.node.Keys(ctx)
	if err != nil {
		return k, err
	}
	if i := slices.IndexFunc(keys, func(k node.Key) bool { return k.Label == text || text == "" }); i >= 0 {
		return keys[i], nil
	}
	if k.ID, err = peer.Decode(strings.TrimPrefix(text, "/ipns/")); err != nil {
		return k, fmt.Errorf("%.80q is neither a key of this node nor an IPNS name", text)
	}
	if k.Public, err = k.ID.ExtractPublicKey(); err != nil {
		return k, fmt.Errorf("read the key of %s: %w", text, err)
	}
	return k, nil
}
