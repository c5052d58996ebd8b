#!/bin/bash
# Compares package crdt of a checkout with that of the last commit before it was layered:
#
#	run.sh CHECKOUT [HISTORIES]
#
# Both sides replace Ed25519 and X25519 by hashes, which would otherwise take most of the time. The old side's digests
# are kept in $WORK. MISTAKE='FILE SED-SCRIPT' builds the checkout with a mistake. To see a difference, run
# $WORK/old.bin and $WORK/new.bin with -v -n 1 -first SEED.
set -euo pipefail
HERE=$(dirname "$(realpath "$0")") NEW=$(realpath "$1") N=${2:-1000} WORK=${WORK:-/tmp/oracle-crdt/work} RUN=${RUN:-}
OLD=$WORK/$(basename "$NEW")
mkdir -p "$WORK"

build() ( # TREE BINARY [FILE SED-SCRIPT]
	cd "$1"
	sed 's|return (\*Signature)(ed25519.Sign(key, message))|return cheap(key[32:], message)|
		s|ed25519.Verify(author\[:\], message, s\[:\])|*s == *cheap(author[:], message)|
		s|return append(batch.Verify(list), .*|valid := make([]bool, len(heads)); for i, x := range list { valid[i] = verify(x.Key, x.Message, heads[i].Signature) }; return valid|
		s|"crypto/ed25519"|&; "crypto/sha256"|
		$a func cheap(a, m []byte) *Signature { h := sha256.Sum256(append(m[:len(m):len(m)], a...)); var s Signature; copy(s[:], h[:]); return &s }' \
		crdt/commit/sign.go >"$WORK/sign.go"
	sed 's|^func WrapKeyOf(.*|var wrapKeys = map[string]*ecdh.PrivateKey{}\n& if wrapKeys[string(key)] == nil { wrapKeys[string(key)] = deriveWrapKey(key) }; return wrapKeys[string(key)] }\nfunc deriveWrapKey(key ed25519.PrivateKey) *ecdh.PrivateKey {|' \
		crdt/commit/card.go >"$WORK/card.go"
	sed 's|^func (k Key) Wrap(.*|& if true { w := commit.Wrap{Epoch: k.Epoch(), To: to.Device}; copy(w.Box[:], k[:]); return w, nil }|
		s|^func Unwrap(.*|& if true { k = Key(w.Box[:32]); return k, k.Epoch() == w.Epoch }|' crdt/internal/seal/seal.go >"$WORK/seal.go"
	files="\"crdt/commit/sign.go\": \"$WORK/sign.go\", \"crdt/commit/card.go\": \"$WORK/card.go\", \"crdt/internal/seal/seal.go\": \"$WORK/seal.go\""
	for f in "$HERE"/*.go; do files+=", \"crdt/crdttest/oracle/${f##*/}\": \"$f\""; done
	if [ $# -gt 2 ]; then
		sed "${*:4}" "$3" >"$WORK/mistake.go"
		! cmp -s "$3" "$WORK/mistake.go" || { echo "the mistake changes nothing"; exit 2; }
		files+=", \"$3\": \"$WORK/mistake.go\""
	fi
	echo "{\"Replace\": {$files}}" >"$WORK/overlay.json"
	go build -overlay "$WORK/overlay.json" -o "$2" ./crdt/crdttest/oracle
)

if [ ! -x "$WORK/old.bin" ]; then
	mkdir -p "$OLD"
	git -C "$NEW" archive 7023658b | tar -x -C "$OLD"
	git init -q "$OLD"
	build "$OLD" "$WORK/old.bin"
	rm -rf "$OLD"
fi
touch "$WORK/old.txt"
have=$(wc -l <"$WORK/old.txt")
[ "$have" -ge "$N" ] || (cd "$NEW" && $RUN "$WORK/old.bin" -first "$have" -n $((N - have)) >>"$WORK/old.txt")

set -f
read -r file script <<<"${MISTAKE:-}"
set +f
build "$NEW" "$WORK/new.bin" ${file:+"$file" "$script"}
(cd "$NEW" && $RUN "$WORK/new.bin" -n "$N" >"$WORK/new.txt")
differing=$(head -n "$N" "$WORK/old.txt" | paste - "$WORK/new.txt" | awk '$2 "" != $4 "" {print $1}')
[ -z "$differing" ] || { echo "FAIL: $(wc -l <<<"$differing") of $N histories differ; seeds" $(head -n 8 <<<"$differing"); exit 1; }
echo "ok: $N histories are equal"
