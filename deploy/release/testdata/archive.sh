# Every file has a checksum, the archive runs the demo, and the SBOM names every linked module.
(cd "$DIST" && sha256sum -c SHA256SUMS)
test "$(wc -l <"$DIST/SHA256SUMS")" = "$(ls "$DIST" | grep -cv SHA256SUMS)"
tar -x --strip-components 1 -f "$DIST"/*.tar.gz
./p2pnode version | grep "^p2pnode v$VERSION "
./p2pnode demo --once
ls LICENSE man/p2pnode-daemon.1 completions/bash completions/zsh completions/fish
go version -m p2pnode | awk '$1 == "dep" { print "pkg:golang/" $2 "@" $3 }' | sort >linked
test -s linked
awk -F '"' '$2 == "purl" { print $4 }' "$DIST"/*.cdx.json | sort | diff - linked
