# Each target is a plain command or two; make only saves typing. For campaigns and benchmarks, see go run ./testground campaign.
GO ?= go
# The benchmarks against other programs are a module of their own, which ./... leaves out.
RIVALS = testground/internal/bench/rivals
STATICCHECK = tool -modfile="$(CURDIR)/.ci/tools/go.mod" staticcheck

.PHONY: help test check manual recording release

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "make %-10s %s\n", $$1, $$2 }' Makefile

test: ## run the quick tests
	$(GO) test ./...
	$(GO) -C $(RIVALS) test ./...

check: ## vet, staticcheck and the quick tests, with those of the campaigns and examples
	$(GO) vet -tags campaign ./...
	$(GO) -C $(RIVALS) vet ./...
	$(GO) $(STATICCHECK) -tags campaign ./...
	$(GO) -C $(RIVALS) $(STATICCHECK) ./...
	$(GO) test -tags campaign ./...
	$(GO) -C $(RIVALS) test ./...

# Two tests write one page, so they run in turn.
manual: ## regenerate the tables of docs/reference
	P2PNODE_REWRITE=1 $(GO) test -p 1 -count=1 -run '^TestManualTable$$' ./control ./cmd/p2pnode/internal/cli \
		./cmd/p2pnode/internal/daemon/config ./cmd/p2pnode/internal/daemon

recording: ## regenerate the README's recording of share and get, on Linux
	$(GO) build -o dist/p2pnode ./cmd/p2pnode
	$(GO) run ./testground/internal/recording dist/p2pnode docs/images/share.svg

release: ## with VERSION=X.Y.Z: put archives, packages and checksums into dist
	$(GO) -C deploy/release run . -version "$(VERSION)" -out ../../dist
