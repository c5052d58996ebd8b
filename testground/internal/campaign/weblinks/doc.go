// Package weblinks tests web links at full size with real programs: Chromium, Firefox ESR, curl, wget, aria2, Caddy,
// nginx and three unpackers. The campaign "web" runs it, as root on Linux. The tests of browsers as peers use the same
// browsers, with examples/browser, Helia and Kubo; the campaign "browsers" runs them. "web" also runs the recipes for
// a gateway behind a proxy and a cache.
//
// Invariant: every program that uses the network runs in a namespace without a way out.
package weblinks
