package rpc

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/ipfs/boxo/ipns"
	ipnspb "github.com/ipfs/boxo/ipns/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func (s *server) nameCommands() map[string]command {
	commands := map[string]command{
		"name/publish": {run: s.namePublish, arg: "ipfs-path", argsMin: 1, argsMax: 1, body: bodyArgs,
			bools: "resolve allow-offline", texts: "key|k lifetime|t ttl", ints: "sequence"},
		"name/resolve": {run: s.nameResolve, arg: "name", argsMax: 1, bools: "recursive|r nocache|n", texts: "dht-timeout|dhtt"},
		"name/get":     {run: s.nameGet, arg: "name", argsMin: 1, argsMax: 1},
		"name/put":     {run: s.namePut, arg: "name", argsMin: 1, argsMax: 1, body: bodyFiles, bools: "allow-offline", refused: "force|f"},
		"name/inspect": {run: nameInspect, body: bodyFiles, bools: "dump", texts: "verify"},
		"routing/get":  {run: s.routingGet, arg: "key", argsMin: 1, argsMax: 1},
		"routing/put":  {run: s.routingPut, arg: "key", argsMin: 1, argsMax: 1, body: bodyFiles, bools: "allow-offline"},
	}
	maps.Copy(commands, s.keyCommands())
	return commands
}

type nameObject struct{ Name, Value string }

// duration reads an option that is a length of time; it is 0 if absent.
func (c *call) duration(name string) (time.Duration, error) {
	d, err := time.ParseDuration(c.text(name, "0"))
	if err == nil && d < 0 {
		err = errors.New("it must not be negative")
	}
	if err != nil {
		return 0, fmt.Errorf("read option %q: %w", name, err)
	}
	return d, nil
}

// publishOptions translates the options of Kubo's name/publish into the node's. There a zero selects the default, so an
// explicit ttl of 0 becomes -1.
func (c *call) publishOptions() (o node.PublishOptions, err error) {
	o.Key, o.Local = c.text("key", ""), c.bool("offline", false)
	if o.Local && !c.bool("allow-offline", false) {
		return o, errors.New("can't publish while offline: pass --allow-offline to override")
	}
	if o.Lifetime, err = c.duration("lifetime"); err != nil {
		return o, err
	}
	if o.Lifetime == 0 && c.has("lifetime") {
		return o, errors.New("lifetime must be greater than zero")
	}
	if o.TTL, err = c.duration("ttl"); err != nil {
		return o, err
	}
	if o.TTL == 0 && c.has("ttl") {
		o.TTL = -1
	}
	if c.has("sequence") && c.int("sequence", 0) <= 0 {
		return o, node.ErrSequence
	}
	o.Sequence = uint64(c.int("sequence", 0))
	return o, nil
}

// namePublish succeeds without peers, whereas Kubo fails: the record is durable, and is sent once there are some.
func (s *server) namePublish(ctx context.Context, c *call) error {
	o, err := c.publishOptions()
	if err != nil {
		return err
	}
	value := c.args[0]
	if c.bool("resolve", true) {
		if err := s.checkExists(ctx, value); err != nil {
			return err
		}
	}
	r, err := s.node.PublishName(ctx, value, o)
	if err != nil {
		return err
	}
	return c.reply(nameObject{r.Name, r.Value})
}

// checkExists reads the block that a path leads to.
func (s *server) checkExists(ctx context.Context, text string) error {
	path, err := s.parsePath(ctx, text)
	if err != nil {
		return err
	}
	session := s.node.Session(ctx)
	target, err := unixfs.Follow(ctx, session, path)
	if err != nil {
		return err
	}
	_, err = session.Get(ctx, target)
	return err
}

// nameResolve answers once, also with the option stream.
func (s *server) nameResolve(ctx context.Context, c *call) error {
	limit, err := c.duration("dht-timeout")
	if err != nil {
		return err
	}
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	name := append(c.args, s.node.ID().String())[0]
	path, err := s.node.ResolveName(ctx, name, node.ResolveOptions{Fresh: c.bool("nocache", false), Once: !c.bool("recursive", true)})
	if err != nil {
		return err
	}
	return c.reply(struct{ Path string }{path})
}

func (s *server) nameGet(ctx context.Context, c *call) error {
	r, err := adapter.Of(s.node).LookupName(ctx, c.args[0], node.ResolveOptions{Fresh: !c.bool("offline", false)})
	if err != nil {
		return err
	}
	_, err = c.stream("application/vnd.ipfs.ipns-record", -1).Write(r.Data)
	return err
}

func (s *server) routingGet(ctx context.Context, c *call) error {
	if !strings.HasPrefix(c.args[0], "/ipns/") {
		return unsupported("routing keys outside /ipns/")
	}
	r, err := adapter.Of(s.node).LookupName(ctx, c.args[0], node.ResolveOptions{Fresh: !c.bool("offline", false)})
	if err != nil {
		return err
	}
	return c.emit(&routing.QueryEvent{Type: routing.Value, Extra: base64.StdEncoding.EncodeToString(r.Data)})
}

// putRecord sends the record in the body to the network. With allow-offline, one that no peer took is stored.
func (s *server) putRecord(ctx context.Context, c *call) (node.NameRecord, error) {
	data, err := c.smallFile(int64(ipns.MaxRecordSize))
	if err != nil {
		return node.NameRecord{}, err
	}
	r, err := adapter.Of(s.node).PutNameRecord(ctx, c.args[0], data)
	switch {
	case err != nil || !r.Pending:
		return r, err
	case !c.bool("allow-offline", false):
		return r, errors.New("can't put while offline: no peer took the record; pass --allow-offline to store it here")
	}
	return adapter.Of(s.node).ImportNameRecord(ctx, c.args[0], data)
}

func (s *server) namePut(ctx context.Context, c *call) error {
	r, err := s.putRecord(ctx, c)
	if err != nil {
		return err
	}
	return c.reply(nameObject{r.Name, r.Value})
}

func (s *server) routingPut(ctx context.Context, c *call) error {
	r, err := s.putRecord(ctx, c)
	if err != nil {
		return err
	}
	id, err := peer.Decode(r.Name)
	if err != nil {
		return err
	}
	return c.emit(&routing.QueryEvent{Type: routing.Value, ID: id})
}

// inspection is the answer of name/inspect. A field that cannot be read is null.
type inspection struct {
	Entry struct {
		Value        string
		ValidityType *ipns.ValidityType
		Validity     *time.Time
		Sequence     *uint64
		TTL          *time.Duration
	}
	PbSize        int
	SignatureType string
	HexDump       string
	Validation    *validation
}

type validation struct {
	Valid        bool
	Reason, Name string
}

func ifRead[T any](v T, err error) *T {
	if err != nil {
		return nil
	}
	return &v
}

// nameInspect describes the IPNS record in the body. With the option verify it also validates the record for a name.
// An invalid record is then a result, and no error.
func nameInspect(_ context.Context, c *call) error {
	data, err := c.smallFile(int64(ipns.MaxRecordSize))
	if err != nil {
		return err
	}

	// The record is decoded twice, since only the protobuf shows whether it has the fields of version 1.
	var raw ipnspb.IpnsRecord
	record, err := ipns.UnmarshalRecord(data)
	if err == nil {
		err = proto.Unmarshal(data, &raw)
	}
	if err != nil {
		return err
	}

	out := inspection{PbSize: proto.Size(&raw), SignatureType: "V2"}
	if len(raw.GetSignatureV1())+len(raw.GetValue()) > 0 {
		out.SignatureType = "V1+V2"
	}
	if value, err := record.Value(); err == nil {
		out.Entry.Value = value.String()
	}
	out.Entry.ValidityType, out.Entry.Validity = ifRead(record.ValidityType()), ifRead(record.Validity())
	out.Entry.Sequence, out.Entry.TTL = ifRead(record.Sequence()), ifRead(record.TTL())
	if c.bool("dump", true) {
		out.HexDump = hex.Dump(data)
	}

	if c.has("verify") {
		name, err := ipns.NameFromString(c.text("verify", ""))
		if err != nil {
			return fmt.Errorf("read option \"verify\": %w", err)
		}
		out.Validation = &validation{Valid: true, Name: name.String()}
		if err := ipns.ValidateWithName(record, name); err != nil {
			out.Validation.Valid, out.Validation.Reason = false, err.Error()
		}
	}
	return c.reply(out)
}
