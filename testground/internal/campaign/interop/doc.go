// Package interop tests p2pnode against real Kubo 0.43 daemons. They exchange files and directories
// in both directions, give the same content the same CID, read each other's CAR files and serve each
// other's content over HTTP.
//
// Kubo takes minutes to build, so the tests run only with -interop, which the campaign "interop" passes.
package interop
