# Everything here is also a plain command; make only saves typing.
GO ?= go
# SIZE=-short runs a campaign at its smallest size, which shows only that the campaign still works.
# $(call size,SHORT,FULL) chooses between the two.
SIZE =
size = $(if $(SIZE),$1,$2)
FUZZTIME ?= $(call size,1x,20s)
# The benchmarks against other programs are a module of their own, which ./... leaves out.
RIVALS = testground/internal/bench/rivals
# A plain go test ./... builds no campaign. Every target here does, but for test.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -tags=campaign

.PHONY: check test release race fuzz bench bench-exchange bench-crdt attacks attacks-smoke reach versus interop durability faults soak broken exact converge systems operate model events growth nightly

# Targets that explore run the long tests too.
durability model operate broken exact converge interop nightly: export P2PNODE_LONG = 1

check: ## required for every commit
	$(GO) vet ./...
	$(GO) -C $(RIVALS) vet ./...
	$(GO) tool -modfile="$(CURDIR)/.ci/tools/go.mod" staticcheck ./...
	$(GO) -C $(RIVALS) tool -modfile="$(CURDIR)/.ci/tools/go.mod" staticcheck ./...
	$(GO) test ./...
	$(GO) -C $(RIVALS) test ./...

test:
	$(GO) test -tags= ./...
	$(GO) -C $(RIVALS) test ./...

# make release VERSION=0.6.0 puts archives, packages for Linux and checksums into dist/.
release:
	cd deploy/release && $(GO) run . -version "$(VERSION)" -out ../../dist

# All campaigns, with new seeds: many hours on two processors. make nightly SIZE=-short starts each of them once.
# It needs what each target needs; make -k goes on after a failure.
nightly: FIRST = $(shell date +%s)000
nightly: MINUTES = 60
nightly: JOBS = 2
nightly: race fuzz model events growth durability faults habits folders levels
nightly: converge evolve workspaces rich-text
nightly: broken exact attacks-smoke internet validate soak
nightly: systems windows arm test32 interop web browsers operate containers

# Every protocol against every event, at full size and at later moments of a request; as root, on real sockets too.
PROTOCOLS = $(call size,^dht,.)
EVENTS = $(GO) test -count=1 -timeout 30m ./testground/internal/campaign/events
events:
	$(EVENTS) -run './$(PROTOCOLS)' -events.restarts $(call size,1,20) -events.subscribers $(call size,12,200) -events.followers $(call size,8,200)
	$(EVENTS) -run 'Every/$(PROTOCOLS)///busy' -events.delay 50ms
	$(EVENTS) -run 'Every/$(PROTOCOLS)///busy' -events.delay 110ms
	$(EVENTS) -run 'AfterEvery/$(PROTOCOLS)' -parallel 32 -events.sockets tcp
	$(EVENTS) -run 'AfterEvery/$(PROTOCOLS)' -parallel 32 -events.sockets quic

# A daemon beside 100,000 pins, 10,000 shares and a million files in place, on Linux. It needs 5 GB each of disk and of /dev/shm.
growth:
	$(GO) test -count=1 -timeout 2h -v ./testground/internal/campaign/growth -run FullRepo $(SIZE) -growth.files $(call size,1000,1000000)
	$(GO) test -count=1 -timeout 30m -v ./dht -run UnknownAges/first -sweep.keys $(call size,20,100000)

# Cross-compile the command, and vet everything, for each supported system.
SYSTEMS = $(call size,darwin/arm64,darwin/amd64 darwin/arm64 windows/amd64 windows/arm64 linux/arm64 linux/arm)
systems: phones
	@set -e; for system in $(SYSTEMS); do \
		echo "build for $$system"; \
		GOOS=$${system%/*} GOARCH=$${system#*/} $(GO) build -o /dev/null ./cmd/p2pnode; \
		GOOS=$${system%/*} GOARCH=$${system#*/} $(GO) vet ./...; \
		GOOS=$${system%/*} GOARCH=$${system#*/} $(GO) -C $(RIVALS) vet ./...; \
	done

# Build an app as docs/guides/phones.md does. Linking for iOS needs Xcode, so other systems only compile for it.
.PHONY: phones
phones:
	GOOS=android GOARCH=arm64 CGO_ENABLED=0 $(GO) build -ldflags=-checklinkname=0 -o /dev/null ./examples/board
	GOOS=ios GOARCH=arm64 CGO_ENABLED=0 $(GO) build ./crdt/app
	@if xcrun --sdk iphoneos --show-sdk-path >/dev/null 2>&1; then \
		GOOS=ios GOARCH=arm64 CGO_ENABLED=1 CC="xcrun --sdk iphoneos clang" $(GO) build -buildmode=c-archive -o dist/board-ios.a ./examples/board; \
	else echo "compiled for iOS, but not linked: that needs Xcode"; fi

# The tour of the commands and the quick tests of files and sockets, under Wine.
.PHONY: windows
windows:
	testground/internal/campaign/tour/wine/test.sh $(SIZE)

# Timers of a synctest bubble that fire on two processors at once crash the race detector
# (golang/go#78156), so packages with bubbles get one processor each, which still finds
# unsynchronised accesses. The schedules of the CRDT start hardly any goroutines, so a few suffice.
# The arithmetic of keys touches only its own memory, but would cause half of the detector's work.
RACE = $(call size,./gossip,./...)
ARITHMETIC = $(addprefix crypto/internal/fips140/,edwards25519 nistec mlkem)
RACE_TEST = $(GO) test -race -timeout 40m $(ARITHMETIC:%=-gcflags=%/...=-race=false)
race:
	@set -e; list=$$($(GO) list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' $(RACE) | grep -v '/crdttest '); \
	bubbles='/testground| testing/synctest|[[]testing/synctest'; \
	one=$$(echo "$$list" | grep -E "$$bubbles" | cut -d' ' -f1); \
	all=$$(echo "$$list" | grep -vE "$$bubbles" | cut -d' ' -f1); \
	[ -z "$$one" ] || $(RACE_TEST) -cpu 1 $$one; \
	[ -z "$$all" ] || $(RACE_TEST) $$all
	$(if $(filter ./...,$(RACE)),$(RACE_TEST) ./crdt/internal/crdttest -converge.schedules 300 -converge.private 20)

# Every fuzz target of the module, one after the other. A failure does not stop the others.
fuzz:
	@failed=; for pkg in $$(grep -rl --exclude-dir=dist --include='*_test.go' '^func Fuzz' . | xargs -n1 dirname | sort -u); do \
		for target in $$(sed -n 's/^func \(Fuzz[^(]*\).*/\1/p' $$pkg/*_test.go); do \
			echo "$$pkg $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x $$pkg || failed="$$failed $$pkg:$$target"; \
		done; \
	done; [ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

bench:
	$(GO) test -run '^$$' -bench . -benchmem ./...

# The generated tables of docs/reference. Two tests write one page, so they run in turn.
.PHONY: manual recording
manual:
	P2PNODE_REWRITE=1 $(GO) test -p 1 -count=1 -run '^TestManualTable$$' ./control ./cmd/p2pnode/internal/cli \
		./cmd/p2pnode/internal/daemon/config ./cmd/p2pnode/internal/daemon

# The README's recording of share and get.
recording:
	$(GO) build -o dist/p2pnode ./cmd/p2pnode
	$(GO) run ./testground/internal/recording dist/p2pnode docs/images/share.svg

# The benchmarks save their complete tables in dist; docs/benchmarks.md quotes them.
versus bench-exchange attacks reach bench-crdt: | dist
dist:
	mkdir dist

# Side by side with Kubo, croc, and the installed syncthing, rsync and curl.
# The rows in network namespaces need root on Linux. SCALE=1 adds a file
# of 10 GiB, which needs twice that on disk.
versus:
	$(GO) -C $(RIVALS) run ./versus $(if $(SCALE),-scale) -out "$(CURDIR)/dist/versus.md"

# The exchange against the bandwidth bound and boxo, in simulated networks.
bench-exchange:
	$(GO) run ./testground bench -out dist/exchange.md

# Sybil, eclipse and invalid-data attacks: five seeds, compared with the stock libraries. KEEP caches runs, so
# the target can be interrupted; ONLY selects attacks by a part of their name.
KEEP ?= $(or $(TMPDIR),/tmp)/attacks-$(shell git rev-parse --short HEAD)
ONLY ?=
attacks:
	$(GO) run ./testground attacks -jobs 2 -keep "$(KEEP)" -only "$(ONLY)" -out dist/attacks.md

# The same once, in smaller networks: each criterion, and how many hold.
attacks-smoke:
	$(GO) run ./testground attacks -short -jobs 2

# Tickets and lookups in the model of the public network, with their goals, for five seeds.
.PHONY: internet
INTERNET = $(GO) run ./testground run internet -seeds $(call size,1..1,1..5) -jobs 2
STRICT = $(call size,false,true)
internet:
	rm -rf dist/internet
	$(INTERNET) -set strict=$(STRICT) -peers $(call size,20,100) -out dist/internet/tickets
	$(INTERNET) -set strict=$(STRICT) -peers $(call size,20,100) -set age=24h -set owners=1
	$(INTERNET) -set strict=$(STRICT) -set use=lookups
	$(INTERNET) -set client=kad-dht -set use=lookups
	$(INTERNET) -set strict=$(STRICT) -set use=provider -set age=30m -out dist/internet/provider
	@grep -H ', goal ' dist/internet/*/*/log.txt

# The simulated networks against real daemons; as root on an idle Linux machine. It takes half an hour, mostly waiting.
.PHONY: validate
validate: | dist
	P2PNODE_LONG=1 $(GO) test -count=1 -timeout 30m ./internal/testbed/fabric -fabric.stress
	$(GO) build -o dist/p2pnode ./cmd/p2pnode
	$(GO) run ./testground validate $(SIZE) -daemon "$(CURDIR)/dist/p2pnode" -out dist/validation.md

# NAT traversal, compared with Kubo; as root on an idle Linux machine. KEEP caches runs; ONLY selects rows by
# a regular expression, and needs a single table in TABLES.
TABLES ?= newcomers events exchanges
reach: KEEP = $(or $(TMPDIR),/tmp)/reach-$(shell git rev-parse --short HEAD)
reach:
	for t in $(TABLES); do $(GO) run ./testground reach -table $$t -keep "$(KEEP)" -only "$(ONLY)" -out dist/reach.md || exit; done

# Documents compared with Yjs, Loro and Automerge, which npm installs and Node.js 26 runs, and go-ds-crdt.
# EDITING_TRACES must name the folder of the public editing traces, by its absolute path.
bench-crdt:
	$(GO) -C $(RIVALS) run ./crdt -out "$(CURDIR)/dist/crdt.md"
	$(GO) -C $(RIVALS) run ./crdt -private -n 9

# Rich text in 10,000 random histories, compared with Loro, and its costs. OLD may name the program of release 0.3.0.
.PHONY: rich-text
rich-text:
	cd $(RIVALS)/crdt && npm ci --no-audit --no-fund
	$(GO) test -count=1 -timeout 1h -v ./crdt/app -run RichText -bench RichText -benchtime $(call size,1x,1s) -rich.histories $(call size,60,10000) \
		-rich.loro "$(CURDIR)/$(RIVALS)/crdt" -rich.release "$(OLD)"

# Web links at full size, as root on Linux. It needs 20 GiB of disk, and Debian's chromium, firefox-esr, curl, caddy,
# nginx, wget, aria2, ffmpeg, unzip, 7zip and python3. Screenshots go to dist/web. The gateway's recipes run with the
# installed nginx, and with NGINX, the absolute path of one from 1.29.7 on, such as conda-forge's.
.PHONY: web
web:
	$(GO) build -o dist/web/ ./cmd/p2pnode
	$(GO) test -count=1 -timeout 1h -v ./testground/internal/campaign/weblinks -web.binary $(CURDIR)/dist/web/p2pnode -web.screenshots $(CURDIR)/dist/web -web.nginx "$(NGINX)"

# Browsers as peers: examples/browser, and Helia beside Kubo; as root on Linux. It needs 5 GiB of disk, npm, and Debian's chromium,
# firefox-esr, curl and python3. Screenshots go to dist/browsers.
.PHONY: browsers
browsers: OUT = $(CURDIR)/dist/browsers
browsers:
	$(GO) build -o $(OUT)/ ./cmd/p2pnode
	$(GO) -C testground/internal/bench/external/kubo build -o $(OUT)/ github.com/ipfs/kubo/cmd/ipfs
	set -e; for page in examples/browser testground/internal/campaign/weblinks/testdata/helia; do \
		npm ci --prefix $$page --ignore-scripts --no-audit --no-fund; npm run --prefix $$page build -- --outdir=$(OUT)/pages; \
	done
	$(GO) test -count=1 -timeout 1h -v ./testground/internal/campaign/weblinks -run '^TestPeer' -web.binary $(OUT)/p2pnode \
		-web.screenshots $(OUT) -peers.pages $(OUT)/pages -peers.kubo $(OUT)/ipfs $(call size,-peers.size 100000000,)

# Real Kubo peers, built by Go from a module of their own.
interop:
	$(GO) test -count=1 -timeout 15m $(SIZE) ./testground/internal/campaign/interop -interop

# Crashes, power cuts, flipped bits, full disks: the full counts.
durability:
	$(GO) test -count=1 -timeout 1h ./testground/internal/campaign/durability $(call size,-durability.cycles 2,-durability.full)
	$(GO) test -count=1 -timeout 30m ./blockstore/disk -run '^(TestPowerLoss|TestKill|TestBitFlips)$$' -args -times $(call size,1,40)
	$(GO) test -count=1 -timeout 30m ./node/internal/store/statedb -faults.step $(call size,7,1)
	$(GO) test -count=1 -timeout 30m ./internal/transfer/extract ./internal/transfer/mirror -run Model -model.histories $(call size,20,1000)
	$(GO) test -count=1 -timeout 30m ./blockstore/disk -run '^TestModel$$' -rapid.checks $(call size,5,200)

# Each call on a file fails in turn, in every operation, on Linux. EARLIER may name the binary of an earlier release.
faults:
	$(GO) test -count=1 -timeout 3h ./testground/internal/campaign/faults -run Sweep -v -faults.trials $(call size,1,all) -faults.earlier "$(EARLIER)"

# Ten remembered folders and three followers under git, sqlite3, a build, logrotate and mmap, as root on Linux.
.PHONY: folders
folders:
	$(GO) test -count=1 -timeout 1h -v ./testground/internal/campaign/folders -run Unattended -folders.versions $(call size,40,1000) -folders.kills $(call size,2,20)

# 50,000 versions of ten live folders: disk and heap of both sides must level off.
.PHONY: levels
levels:
	TMPDIR=$(or $(wildcard /dev/shm),$(TMPDIR)) $(GO) test -count=1 -timeout 2h -v ./cmd/p2pnode/internal/live -run UsageLevelsOff $(SIZE) -live.versions $(call size,1000,50000)

# The features against each other, and the test of twins, from new seeds each night; then with each seeded mistake.
MODEL_STEPS = $(call size,300,100000)
model:
	TMPDIR=$(or $(wildcard /dev/shm),$(TMPDIR)) $(GO) test ./testground/internal/campaign/model -timeout 6h -v -run TestModel -model.steps $(MODEL_STEPS) -model.seed $(shell date +%s)
	TMPDIR=$(or $(wildcard /dev/shm),$(TMPDIR)) $(GO) test ./testground/internal/campaign/model -timeout 2h -run TestTwins -twins.sequences $(call size,30,2000) -twins.first $(shell date +%s)
	$(GO) test ./testground/internal/campaign/model -timeout 1h -run TestMistakes/$(call size,shares-are-no-roots,.) -model.mistakes

# Operations, as root on Linux: packages, the manifests, and an hour against a storage limit.
# It needs etcd, kube-apiserver, kube-controller-manager and kubectl on PATH.
operate:
	$(GO) -C deploy/release test -count=1 -timeout 1h $(SIZE)
	$(GO) test -count=1 -timeout 30m ./deploy -run TestCluster -deploy.cluster
	$(GO) test -count=1 -timeout 30m ./deploy -run TestApply -deploy.kubernetes
	$(GO) test -count=1 -timeout 2h ./testground/internal/campaign/durability -run TestStorageLimit -v -durability.load $(call size,0s,1h)

# docs/operate/deploy.md on a real Docker engine, then partitions, crashes and an upgrade. It tests the current commit, and pulls
# no image. CLUSTER names a folder with ipfs-cluster-service and ipfs-cluster-ctl; without it, their profile is skipped.
.PHONY: containers
containers:
	trap 'deploy/containers/images remove' EXIT; deploy/containers/images make $(CLUSTER) && \
		$(GO) test -count=1 -timeout 1h -v ./deploy/containers -containers.engine -containers.peers $(call size,5,20)

# The quick tests with 32-bit words, on Linux for amd64. If the kernel runs no 32-bit programs, add
# ARCH=arm EXEC=qemu-arm; Go crashes under qemu-i386 7.2. Tests that start programs then need qemu-user-binfmt.
.PHONY: test32
ARCH = 386
PACKAGES = $(call size,./internal/blockstore/index,./...)
test32: export P2PNODE_LONG = 0
test32:
	GOARCH=$(ARCH) CGO_ENABLED=0 $(GO) test -timeout 30m -exec "$(EXEC)" $(PACKAGES)

# The tour of the commands as arm64 and as arm, against a native peer. It needs Debian's qemu-user.
.PHONY: arm
arm:
	set -e; for pair in $(call size,arm:arm,arm64:aarch64 arm:arm); do \
		program="$(CURDIR)/bin/p2pnode-$${pair%:*}"; \
		GOARCH=$${pair%:*} CGO_ENABLED=0 $(GO) build -o "$$program" ./cmd/p2pnode; \
		$(GO) test -count=1 ./testground/internal/campaign/tour -tour.program "$$program" -tour.wrapper qemu-$${pair#*:}; \
	done

# Random simulations, most of them with faults of all kinds, until one fails:
# make soak MINUTES=60 JOBS=2
MINUTES ?= 10
JOBS ?= 1
RUNS ?= $(call size,1,0)
soak:
	$(GO) run ./testground soak -det -minutes $(MINUTES) -runs $(RUNS) -jobs $(JOBS) $(if $(SEED),-seed $(SEED))

# Earlier releases never change, and take minutes to build. So all checkouts share them.
RELEASES ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/p2pnode/releases
# Copies, links, full disks and changes of release; as root on Linux. A clone without the releases' commits does without them.
.PHONY: habits
habits: RUNS = $(call size,1,2000)
habits: FIRST = $(shell date +%s)000
habits: $(RELEASES)/p2pnode-0.3.0 $(RELEASES)/p2pnode-0.4.0 | dist
	$(GO) test -count=1 -timeout 3h ./testground/internal/campaign/habits -run Habits -v -habits.first $(FIRST) -habits.runs $(RUNS) \
		-habits.0.3.0 "$(realpath $(RELEASES)/p2pnode-0.3.0)" -habits.0.4.0 "$(realpath $(RELEASES)/p2pnode-0.4.0)" >dist/habits.log; \
		status=$$?; grep -vE '^ *(===|--- PASS)' dist/habits.log; exit $$status

# Workspaces: seeded histories of their rules; then, on Linux, ten daemons with 1,000 documents, and members on 0.4.0 and 0.5.0.
.PHONY: workspaces
workspaces: FIRST = $(shell date +%s)000
workspaces: $(RELEASES)/p2pnode-0.4.0 $(RELEASES)/p2pnode-0.5.0
	$(GO) test -count=1 -timeout 1h -v ./crdt/replica/internal/workspace -seed $(FIRST) -histories $(call size,40,20000)
	$(GO) test -count=1 -timeout 1h ./crdt -run TestAcceptedEditsOutlastRemovals -repeat.first $(FIRST) -repeat.seeds $(call size,20,5000)
	GOGC=400 $(GO) test -count=1 -timeout 4h ./crdt/replica -run TestLongHistories -histories.first $(FIRST) -histories.long $(call size,20,20000)
	$(GO) test -count=1 -timeout 1h -v ./testground/internal/campaign/workspaces -workspaces.docs $(call size,10,1000) \
		-workspaces.0.4.0 "$(realpath $(RELEASES)/p2pnode-0.4.0)" \
		-workspaces.0.5.0 "$(realpath $(RELEASES)/p2pnode-0.5.0)" -workspaces.seed $(FIRST) -workspaces.lives $(call size,2,20)

COMMIT_0.3.0 = 2597e2ca
COMMIT_0.4.0 = 68f11c2f
COMMIT_0.5.0 = 6fb56b76
$(RELEASES)/p2pnode-0.%: | dist
	if git cat-file -e $(COMMIT_0.$*) 2>/dev/null; then \
		mkdir -p dist/_build-0.$* && git archive $(COMMIT_0.$*) | tar -x -C dist/_build-0.$* && \
		$(GO) -C dist/_build-0.$* build -o "$@" ./cmd/p2pnode && rm -r dist/_build-0.$*; \
	fi

# CRDT convergence: millions of scattered edits in long texts, 100,000 schedules, and seeded mistakes.
FIRST ?= 0
converge:
	$(GO) test -count=1 -timeout 3h -v -run '^TestScattered$$' ./crdt/internal/sequence -scattered.first $(FIRST) -scattered.edits $(call size,50000,10000000)
	$(GO) test -count=1 -timeout 3h -v -run '^TestAuthorsApart$$' ./crdt -authors.first $(FIRST) -authors.edits $(call size,20000,1000000)
	$(GO) test -count=1 -timeout 3h -v -run '^TestScatteredEdits$$' ./crdt/internal/rope -rope.first $(FIRST) -rope.edits $(call size,100000,10000000)
	GOGC=800 $(GO) test -count=1 -timeout 3h -v ./crdt/internal/crdttest -converge.first $(FIRST) \
		-converge.long $(call size,10,100000) -converge.values $(call size,60,2000) -converge.broken=$(call size,false,true)

# Several versions of an app share a document. In the later runs one device is release 0.6.0, built from the git history.
.PHONY: evolve
evolve:
	$(GO) test -count=1 -timeout 3h -v -run '^TestIntent' ./crdt/app -histories.first $(FIRST) -histories $(call size,600,100000)
	$(GO) test -count=1 -timeout 3h -v -run '^TestIntentOfEdits$$' ./crdt/app -histories.first $(FIRST) -histories $(call size,300,100000) -histories.undo
	mkdir -p dist/_0.6.0 && git archive aaf81967 | tar -x -C dist/_0.6.0
	$(GO) test -count=1 -timeout 3h -v -run '^TestIntentAcrossVersions$$' ./crdt/app -histories.first $(FIRST) -histories $(call size,100,2000) -histories.release $(CURDIR)/dist/_0.6.0
	$(GO) test -count=1 -timeout 3h -v -run '^TestIntentOfEdits$$' ./crdt/app -histories.first $(FIRST) -histories $(call size,100,5000) -histories.member $(CURDIR)/dist/_0.6.0
	rm -r dist/_0.6.0

# Builds with a mistake each, which a simulation must find.
broken:
	$(GO) run ./testground broken $(call size,-only contacts-unused,)

# Determinism: a seed repeats a run of state machines, and with -det one of complete nodes. Without -det
# the measurements must be similar. A quarter of an hour on one processor.
CHURN = churn -set minutes=2 -set loss=0.02
exact:
	P2PNODE_LONG=1 $(GO) test -count=1 -run '^(TestSameSeed|TestOnlookers)$$' ./testground/internal/machine
	$(GO) test -count=1 -timeout 30m ./testground/internal/det -det.full
	$(GO) test -count=1 -timeout 30m ./testground/internal/runner -run TestShards -runner.det
	$(GO) run ./testground run $(CHURN) -peers $(call size,20,100) -det -times $(call size,2,10)
	$(GO) run ./testground run $(CHURN) -peers $(call size,30,300) -det -times 3
	$(GO) run ./testground run mixed-faults -peers 20 -det -times 3
	$(GO) run ./testground run mixed-faults -peers 20 -det -schedules $(call size,1..2,1..20)
	$(GO) run ./testground run churn -set loss=0.02 -times 3
	$(GO) run ./testground run gossip -set loss=0.02 -times 3
