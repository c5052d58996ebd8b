#!/usr/bin/env bash
# Runs the tour and the quick tests of packages.txt under Wine; with -short, only the tests of three packages that do
# not need libp2p, whose cross-compilation takes minutes.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$(dirname "$(go env GOMOD)")"
scratch=$(mktemp -d)
export WINEPREFIX=$scratch/prefix P2PNODE_LONG=0
trap '"$here/wine.sh" --stop; rm -rf "$scratch"' EXIT
for_windows() { CGO_ENABLED=0 GOOS=windows GOARCH=amd64 go "$@"; }

if [ "${1:-}" = -short ]; then
	packages=(./internal/fsio/outfile ./internal/fsio/ignore ./internal/fsio/volume)
else
	mapfile -t packages <"$here/packages.txt"
fi

# A wrong type, as installers leave them. The tour must not be served it.
"$here/wine.sh" reg add 'HKCR\.css' /v 'Content Type' /d text/plain /f >/dev/null
if [ "${1:-}" != -short ]; then
	for_windows build -o "$scratch/p2pnode.exe" ./cmd/p2pnode
	go test -tags campaign -count=1 "$(dirname "$here")" -tour.program "$scratch/p2pnode.exe" -tour.wrapper "$here/wine.sh"
fi
for_windows test -timeout 30m -exec "$here/wine.sh" "${packages[@]}"
