package rpc

import (
	"fmt"
	"slices"
	"strings"
)

// unsupported is the error for something that Kubo does and this node does not.
func unsupported(what string) error {
	return fmt.Errorf("p2pnode does not support %s; see \"Coming from Kubo\" in its documentation", what)
}

// kuboCommands are the calls of Kubo 0.43. A name that ends in a slash stands for all below it.
const kuboCommands = `add bitswap/ block/get block/put block/rm block/stat bootstrap bootstrap/ cat cid/ commands
config config/profile/ config/replace config/show dag/export dag/get dag/import dag/put dag/resolve dag/stat dht/ diag/
dns file/ files/ filestore/ get id log/ ls mount multibase/ name/ object/ p2p/ pin/add pin/ls pin/remote/ pin/rm
pin/update pin/verify ping provide/ pubsub/ refs refs/local repo/ resolve routing/ shutdown stats/ swarm/ tar/ update
version version/check version/deps`

func isKuboCommand(name string) bool {
	return slices.ContainsFunc(strings.Fields(kuboCommands), func(known string) bool {
		if strings.HasSuffix(known, "/") {
			return strings.HasPrefix(name, known)
		}
		return name == known
	})
}
