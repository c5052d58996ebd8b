# go install fetches a tagged copy of this repository by git, and the program runs the demo.
module=$(go -C "$SOURCE" list -m)
git clone -q --bare --no-tags "$SOURCE" origin
git -C origin update-ref "refs/tags/v$VERSION" HEAD
export GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$PWD/origin.insteadOf" GIT_CONFIG_VALUE_0="https://$module"

# The made-up tag must stay out of the real module cache, which only supplies the dependencies.
go -C "$SOURCE" mod download
cache=$(go env GOMODCACHE)
export GOPROXY="file://$cache/cache/download" GONOPROXY="$module" GOSUMDB=off GOMODCACHE="$PWD/modules" GOBIN="$PWD"
export CGO_ENABLED=0 GOFLAGS='-trimpath -modcacherw' # as for a release, so that the build cache serves both

go install "$module/cmd/p2pnode@latest"
./p2pnode version | grep "^p2pnode v$VERSION "
./p2pnode demo --once
