// Package tour runs the everyday commands of a build for another platform, against a native peer.
//
//	go test -tags campaign ./testground/internal/campaign/tour -tour.program /tmp/p2pnode-arm -tour.wrapper qemu-arm
//
// The script wine/test.sh runs the tour and the quick tests under Wine.
package tour
