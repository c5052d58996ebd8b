package rival

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/path"
	"github.com/ipfs/go-cid"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// nameQuorum is how many records Kubo waits for when it resolves a name.
const nameQuorum = 16

// PublishName points the IPNS name of a new key at a CID, and returns the name's key in the DHT.
func (k *Kad) PublishName(ctx context.Context, c cid.Cid) (string, error) {
	private, _, _ := crypto.GenerateEd25519Key(rand.Reader) // that reader never fails
	id, _ := peer.IDFromPrivateKey(private)                 // every such key has one
	record, err := ipns.NewRecord(private, path.FromCid(c), 1, time.Now().Add(ipns.DefaultRecordLifetime), ipns.DefaultRecordTTL)
	if err != nil {
		return "", err
	}
	value, err := ipns.MarshalRecord(record)
	if err != nil {
		return "", err
	}
	key := string(ipns.NameFromPeer(id).RoutingKey())
	return key, k.dht.PutValue(ctx, key, value)
}

// GetValue returns the best record under a key.
func (k *Kad) GetValue(ctx context.Context, key string) ([]byte, error) {
	return k.dht.GetValue(ctx, key, kad.Quorum(nameQuorum))
}

// FindPeer returns nil once it has connected to a peer by its ID.
func (k *Kad) FindPeer(ctx context.Context, p peer.ID) error {
	found, err := k.dht.FindPeer(ctx, p)
	if err != nil {
		return err
	}
	return k.host.Connect(ctx, found)
}
