package catalog

import (
	"os"
	"slices"
)

// Folders that several rows name.
const (
	campaigns = "./testground/internal/campaign/"
	rivals    = "testground/internal/bench/rivals"        // a module of its own
	kubo      = "testground/internal/bench/external/kubo" // likewise
)

// table returns every campaign and benchmark. Where a step has two sizes, the short one comes first.
func table(s settings) []campaign {
	return slices.Concat(ofCode(s), ofStorage(s), ofDocuments(s), ofNetworks(s), ofPlatforms(s), benchmarks(s))
}

func ofCode(s settings) []campaign {
	inMemory := "TMPDIR=" + s.memory
	return []campaign{{
		name: "tests", nightly: true, doc: "all tests, with those that are too slow for every change",
		needs: append(disks(), programs("chromium", "curl", "git", "rsync", "sqlite3", "logrotate")...),
		steps: []step{goTest("-timeout 1h", pick(s, "./testground/internal/machine", "./..."))},
	}, {
		name: "race", nightly: true, doc: "the race detector; short: on the quick tests of concurrent packages",
		needs: []need{program("cc", "build-essential")},
		find:  s.raceSteps,
	}, {
		name: "fuzz", nightly: true, doc: "every decoder of untrusted input, for 20 s each",
		find: s.fuzzSteps,
	}, {
		name: "model", nightly: true, doc: "all features together, the test of twins, and seeded mistakes",
		steps: []step{
			goTest(campaigns+"model -timeout 6h -v -run TestModel", s.seed("-model.seed"), s.size("-model.steps", 300, 100_000)).with(inMemory),
			goTest(campaigns+"model -timeout 2h -run TestTwins", s.seed("-twins.first"), s.size("-twins.sequences", 30, 2000)).with(inMemory),
			goTest(campaigns+"model -timeout 1h -model.mistakes", s.size("-run", "TestMistakes/shares-are-no-roots", "TestMistakes")),
		},
	}}
}

func ofStorage(s settings) []campaign {
	return []campaign{{
		name: "durability", nightly: true, doc: "kill -9, power loss, flipped bits and full disks",
		needs: disks(),
		steps: []step{
			goTest(campaigns+"durability -timeout 1h", pick(s, "-durability.cycles=2", "-durability.full")),
			goTest("./blockstore/disk -timeout 30m -run ^(TestPowerLoss|TestKill|TestBitFlips)$", s.size("-times", 1, 40)),
			goTest("./node/internal/store/statedb -timeout 30m", s.size("-faults.step", 7, 1)),
			goTest("./internal/transfer/extract ./internal/transfer/mirror -timeout 30m -run Model", s.size("-model.histories", 20, 1000)),
			goTest("./blockstore/disk -timeout 30m -run ^TestModel$", s.size("-rapid.checks", 5, 200)),
		},
	}, {
		name: "faults", nightly: true, doc: "each call on a file fails in turn, in every operation",
		needs: []need{linux()},
		steps: []step{goTest(campaigns+"faults -timeout 3h -v -run Sweep", s.size("-faults.trials", 1, "all"))},
	}, {
		name: "habits", nightly: true, doc: "copies, links, full disks and changes of release",
		needs: []need{root(), release(), program("rsync", "rsync"), program("ip", "iproute2")},
		setup: buildRelease(),
		steps: []step{ // in its own folder, a test prints its tally without -v
			goTest("-C "+campaigns+"habits -timeout 3h -run Habits", s.seed("-habits.first"), s.size("-habits.runs", 30, 2000), s.path("-habits.release", releaseProgram)),
		},
	}, {
		name: "folders", nightly: true, doc: "ten live folders under git, sqlite3, a build, logrotate and mmap, with kills",
		needs: append([]need{root(), program("ip", "iproute2")}, programs("git", "sqlite3", "logrotate")...),
		steps: []step{goTest(campaigns+"folders -timeout 1h -v -run Unattended", s.size("-folders.versions", 40, 1000), s.size("-folders.kills", 2, 20))},
	}, {
		name: "atomic", nightly: true, doc: "a reader in a loop through 200 updates of follow --atomic, with kills",
		steps: []step{goTest("./cmd/p2pnode/internal/cli -timeout 1h -v -run AReaderSeesNoMixture", s.size("-atomic.updates", 12, 200), s.seed("-atomic.seed"))},
	}, {
		name: "levels", nightly: true, doc: "disk and heap of live folders level off over 50,000 versions",
		steps: []step{
			goTest("./cmd/p2pnode/internal/live -timeout 2h -v -run UsageLevelsOff", s.ifShort("-short"), s.size("-live.versions", 1000, 50_000)).with("TMPDIR=" + s.memory),
		},
	}, {
		name: "growth", nightly: true, doc: "costs beside 100,000 pins, 10,000 shares and a million files; 5 GB each of disk and /dev/shm",
		needs: []need{linux()},
		steps: []step{
			goTest(campaigns+"growth -timeout 2h -v -run FullRepo", s.ifShort("-short"), s.size("-growth.files", 1000, 1_000_000)),
			goTest("./dht -timeout 30m -v -run UnknownAges/first", s.size("-sweep.keys", 20, 100_000)),
		},
	}}
}

func ofDocuments(s settings) []campaign {
	const intent = "./crdt/app -timeout 3h -v -run "
	first := s.seed("-histories.first")
	return []campaign{{
		name: "converge", nightly: true, doc: "millions of edits in long texts, 100,000 schedules, and seeded mistakes",
		steps: []step{
			goTest("./crdt/internal/sequence -timeout 3h -v -run ^TestScattered$", s.seed("-scattered.first"), s.size("-scattered.edits", 50_000, 10_000_000)),
			goTest("./crdt -timeout 3h -v -run ^TestAuthorsApart$", s.seed("-authors.first"), s.size("-authors.edits", 20_000, 1_000_000)),
			goTest("./crdt/internal/rope -timeout 3h -v -run ^TestScatteredEdits$", s.seed("-rope.first"), s.size("-rope.edits", 100_000, 10_000_000)),
			goTest(schedules+" -timeout 3h -v", s.seed("-converge.first"), s.size("-converge.long", 10, 100_000),
				s.size("-converge.values", 60, 2000), s.size("-converge.broken", false, true)).with("GOGC=800"),
		},
	}, {
		name: "evolve", nightly: true, doc: "several versions of an app share a document, also with a device on release 0.6.0",
		needs: []need{release()},
		setup: buildRelease(),
		steps: []step{
			goTest(intent+"^TestIntent", first, s.size("-histories", 600, 100_000)),
			goTest(intent+"^TestIntentOfEdits$ -histories.undo", first, s.size("-histories", 300, 100_000)),
			goTest(intent+"^TestIntentAcrossVersions$", first, s.size("-histories", 100, 2000), s.path("-histories.release", releaseSource)),
			goTest(intent+"^TestIntentOfEdits$", first, s.size("-histories", 100, 5000), s.path("-histories.member", releaseSource)),
		},
	}, {
		name: "workspaces", nightly: true, doc: "seeded histories of workspaces and removals; 1,000 documents; a member on release 0.6.0",
		needs: []need{linux(), release()},
		setup: buildRelease(),
		steps: []step{
			goTest("./crdt/replica/internal/workspace -timeout 1h -v", s.seed("-seed"), s.size("-histories", 40, 20_000)),
			goTest("./crdt -timeout 1h -run TestAcceptedEditsOutlastRemovals", s.seed("-repeat.first"), s.size("-repeat.seeds", 20, 5000)),
			goTest("./crdt/replica -timeout 4h -run TestLongHistories", first, s.size("-histories.long", 20, 20_000)).with("GOGC=400"),
			goTest(campaigns+"workspaces -timeout 1h -v", s.size("-workspaces.docs", 10, 1000),
				s.seed("-workspaces.seed"), s.size("-workspaces.lives", 2, 20), s.path("-workspaces.release", releaseProgram)),
		},
	}, {
		name: "rich-text", nightly: true, doc: "10,000 random histories of formatted text, compared with Loro, and its costs",
		needs: []need{program("npm", "")},
		setup: []step{command("npm ci --no-audit --no-fund --prefix " + rivals + "/crdt")},
		steps: []step{
			goTest("./crdt/app -timeout 1h -v -run RichText -bench RichText", s.size("-benchtime", "1x", "1s"),
				s.size("-rich.histories", 60, 10_000), s.path("-rich.loro", rivals+"/crdt")),
		},
	}}
}

func ofNetworks(s settings) []campaign {
	const (
		events = campaigns + "events -timeout 30m"
		churn  = "run churn -set minutes=2 -set loss=0.02 -det"
		helia  = campaigns + "weblinks/testdata/helia"
	)
	protocols := pick(s, "^dht", ".")
	internet := "run internet -jobs 2 " + s.size("-seeds", "1..1", "1..5")
	strict := internet + " -set strict=" + pick(s, "false", "true")
	namespaces := []need{root(), program("ip", "iproute2")}
	browsers := slices.Concat(namespaces, programs("chromium", "firefox-esr", "curl", "python3"))

	return []campaign{{
		name: "sim", nightly: true, doc: "each attack once in a small network, three random simulations, and one seed twice",
		steps: []step{
			testground("attacks -short -jobs 2"),
			testground("soak -det -runs 3 -jobs 2", s.seed("-seed")),
			testground(churn + " -peers 20 -times 2"),
		},
	}, {
		name: "soak", nightly: true, doc: "random simulations for an hour, mostly of mixed faults",
		steps: []step{testground("soak -det -minutes 60 -jobs 2", s.seed("-seed"), s.ifShort("-runs=1"))},
	}, {
		name: "broken", nightly: true, doc: "builds with a seeded mistake each, which a simulation must find",
		steps: []step{testground("broken", s.ifShort("-only=contacts-unused")).with(allTests)},
	}, {
		name: "exact", nightly: true, doc: "the simulator's determinism",
		steps: []step{
			goTest("./testground/internal/machine -run ^(TestSameSeed|TestOnlookers)$"),
			goTest("./testground/internal/det -timeout 30m -det.full"),
			goTest("./testground/internal/runner -timeout 30m -run TestShards -runner.det"),
			testground(churn, s.size("-peers", 20, 100), s.size("-times", 2, 10)),
			testground(churn+" -times 3", s.size("-peers", 30, 300)),
			testground("run mixed-faults -peers 20 -det -times 3"),
			testground("run mixed-faults -peers 20 -det", s.size("-schedules", "1..2", "1..20")),
			testground("run churn -set loss=0.02 -times 3"), // without -det, the measurements must be similar
			testground("run gossip -set loss=0.02 -times 3"),
		},
	}, {
		name: "internet", nightly: true, doc: "tickets and lookups in the model of the public network, with their goals",
		setup: []step{command("rm -rf dist/internet")},
		steps: []step{
			testground(strict+" -out dist/internet/tickets", s.size("-peers", 20, 100)),
			testground(strict+" -set age=24h -set owners=1", s.size("-peers", 20, 100)),
			testground(strict + " -set use=lookups"),
			testground(internet + " -set client=kad-dht -set use=lookups"),
			testground(strict + " -set use=provider -set age=30m -out dist/internet/provider"),
			command("grep -r --include=log.txt", ", goal ", "dist/internet"),
		},
	}, {
		name: "events", nightly: true, doc: "every protocol against every network event, also on real sockets",
		needs: namespaces,
		steps: []step{
			goTest(events+" -run ./"+protocols, s.size("-events.restarts", 1, 20), s.size("-events.subscribers", 12, 200), s.size("-events.followers", 8, 200)),
			goTest(events + " -run Every/" + protocols + "///busy -events.delay 50ms"),
			goTest(events + " -run Every/" + protocols + "///busy -events.delay 110ms"),
			goTest(events + " -run AfterEvery/" + protocols + " -parallel 32 -events.sockets tcp"),
			goTest(events + " -run AfterEvery/" + protocols + " -parallel 32 -events.sockets quic"),
		},
	}, {
		name: "validate", nightly: true, doc: "the simulated networks against real daemons; half an hour on an idle machine",
		needs: namespaces,
		setup: []step{command("go build -o dist/p2pnode ./cmd/p2pnode")},
		steps: []step{
			goTest("./internal/testbed/fabric -timeout 30m -fabric.stress"),
			testground("validate -out dist/validation.md", s.ifShort("-short"), s.path("-daemon", "dist/p2pnode")),
		},
	}, {
		name: "interop", nightly: true, doc: "real Kubo daemons, in both directions",
		needs: []need{program("ip", "iproute2")},
		steps: []step{goTest(campaigns+"interop -timeout 15m", s.ifShort("-short"), "-interop")},
	}, {
		// It has one size, which its limits on resent bytes need.
		name: "web", nightly: true, doc: "web links and the gateway's recipes; 20 GiB of disk; $NGINX may name a second nginx, from 1.29.7 on",
		needs: slices.Concat(browsers, programs("caddy", "nginx", "wget", "ffmpeg", "unzip"), []need{program("aria2c", "aria2"), program("7zz", "7zip")}),
		setup: []step{command("go build -o dist/web/ ./cmd/p2pnode")},
		steps: []step{
			goTest(campaigns+"weblinks -timeout 1h -v", s.path("-web.binary", "dist/web/p2pnode"), s.path("-web.screenshots", "dist/web"), "-web.nginx="+os.Getenv("NGINX")),
		},
	}, {
		name: "browsers", nightly: true, doc: "browsers as peers: examples/browser, and Helia beside Kubo; 5 GiB of disk",
		needs: slices.Concat(browsers, []need{program("npm", "")}),
		setup: []step{
			command("go build -o dist/browsers/ ./cmd/p2pnode"),
			command("go build -C "+kubo, s.path("-o", "dist/browsers/ipfs"), "github.com/ipfs/kubo/cmd/ipfs"),
			command("npm ci --ignore-scripts --no-audit --no-fund --prefix examples/browser"),
			command("npm run --prefix examples/browser build --", s.path("--outdir", "dist/browsers/pages")),
			command("npm ci --ignore-scripts --no-audit --no-fund --prefix " + helia),
			command("npm run --prefix "+helia+" build --", s.path("--outdir", "dist/browsers/pages")),
		},
		steps: []step{
			goTest(campaigns+"weblinks -timeout 1h -v -run ^TestPeer", s.path("-web.binary", "dist/browsers/p2pnode"), s.path("-web.screenshots", "dist/browsers"),
				s.path("-peers.pages", "dist/browsers/pages"), s.path("-peers.kubo", "dist/browsers/ipfs"), s.ifShort("-peers.size=100000000")),
		},
	}}
}

func ofPlatforms(s settings) []campaign {
	systems := pick(s, []string{"darwin/arm64"}, []string{"darwin/amd64", "darwin/arm64", "windows/amd64", "windows/arm64", "linux/arm64", "linux/arm"})
	packages32 := pick(s, "./internal/blockstore/index", "./...")
	qemu := []need{linux(), program("qemu-arm", "qemu-user")}

	return []campaign{{
		name: "systems", nightly: true, doc: "the command builds for each supported system, and all code passes vet",
		steps: crossBuilds(systems),
	}, {
		name: "phones", nightly: true, doc: "an app links for Android, and compiles for iOS",
		steps: []step{
			command("go build -ldflags=-checklinkname=0 -o", os.DevNull, "./examples/board").on("android/arm64"),
			command("go build ./crdt/app").on("ios/arm64"),
		},
	}, {
		name: "ios", doc: "an app links for iOS, with Xcode",
		needs: []need{program("xcrun", "")},
		steps: []step{
			command("go build -buildmode=c-archive -o dist/board-ios.a ./examples/board").on("ios/arm64").with("CGO_ENABLED=1", "CC=xcrun --sdk iphoneos clang"),
		},
	}, {
		name: "windows", nightly: true, doc: "the tour of the commands, and the quick tests of files and sockets, under Wine",
		needs: []need{program("wine", "wine"), program("/usr/lib/wine/wine64", "wine64"), program("x86_64-w64-mingw32-gcc-win32", "gcc-mingw-w64-x86-64-win32")},
		steps: []step{command(campaigns+"tour/wine/test.sh", s.ifShort("-short"))},
	}, {
		name: "arm", nightly: true, doc: "the tour on emulated ARM, and the databases with its 32-bit words",
		needs: qemu,
		steps: slices.Concat(
			[]step{goTest("./internal/blockstore/badgerdb ./internal/blockstore/index -timeout 30m -exec qemu-arm").on("linux/arm").with(quickTests)},
			s.tour("arm", "qemu-arm"),
			pick(s, nil, s.tour("arm64", "qemu-aarch64")),
		),
	}, {
		name: "test32", nightly: true, doc: "the quick tests with 32-bit words, on a kernel for amd64 that runs such programs",
		needs: []need{linux()},
		steps: []step{goTest("-timeout 30m", packages32).on("linux/386").with(quickTests)},
	}, {
		// Go crashes under qemu-i386 7.2.
		name: "test32-arm", doc: "the same on emulated ARM; tests that start programs need Debian's qemu-user-binfmt",
		needs: qemu,
		steps: []step{goTest("-timeout 30m -exec qemu-arm", packages32).on("linux/arm").with(quickTests)},
	}, {
		name: "operate", nightly: true, doc: "Linux packages, the Kubernetes manifests, and an hour against a storage limit",
		needs: []need{root(), program("etcd", "etcd-server"), program("kube-apiserver", ""), program("kube-controller-manager", ""), program("kubectl", "")},
		steps: []step{
			goTest("-C deploy/release -timeout 1h", s.ifShort("-short")),
			goTest("./deploy -timeout 30m -run TestCluster -deploy.cluster"),
			goTest("./deploy -timeout 30m -run TestApply -deploy.kubernetes"),
			goTest(campaigns+"durability -timeout 2h -v -run TestStorageLimit", s.size("-durability.load", "0s", "1h")),
		},
	}, {
		// It tests the commit that is checked out, and pulls no image.
		name: "containers", nightly: true, doc: "the deployment on a Docker engine; $CLUSTER may name a folder with the programs of ipfs-cluster",
		needs:   []need{linux(), release(), program("docker", "docker.io")},
		setup:   []step{command("deploy/containers/images make", releaseCommit, os.Getenv("CLUSTER"))},
		steps:   []step{goTest("./deploy/containers -timeout 1h -v -containers.engine", s.size("-containers.peers", 5, 20))},
		cleanup: []step{command("deploy/containers/images remove")},
	}}
}

// benchmarks save their tables in dist, from which docs/benchmarks.md quotes. They have fixed seeds, and most have one size.
func benchmarks(s settings) []campaign {
	namespaces := []need{root(), program("ip", "iproute2")}
	return []campaign{{
		name: "bench", doc: "all Go benchmarks",
		steps: []step{goTest("./... -run ^$ -bench . -benchmem", s.ifShort("-benchtime=1x")).with(quickTests)},
	}, {
		name: "versus", doc: "side by side with Kubo, croc, and the installed syncthing, rsync and curl; emulated lines need root on Linux",
		steps: []step{command("go run -C "+rivals+" ./versus", s.path("-out", "dist/versus.md"))},
	}, {
		name: "bench-exchange", doc: "the exchange against the bandwidth bound and boxo, in simulated networks",
		steps: []step{testground("bench -out dist/exchange.md")},
	}, {
		name: "bench-crdt", doc: "documents against Yjs, Loro, Automerge and go-ds-crdt, on the public editing traces",
		needs: []need{program("node", ""), program("npm", ""), variable("EDITING_TRACES")},
		steps: []step{
			command("go run -C "+rivals+" ./crdt", s.path("-out", "dist/crdt.md")),
			command("go run -C " + rivals + " ./crdt -private -n 9"),
		},
	}, {
		name: "bench-tracker", doc: "the calls, traffic and writes of a workspace with 2,000 and 20,000 pages, on three devices and a keeper",
		needs: namespaces,
		steps: []step{
			goTest("./testground/internal/bench/tracker -timeout 1h -v", s.size("-tracker.pages", 200, 2000)),
			goTest("./testground/internal/bench/tracker -timeout 4h -v -tracker.idle 0", s.size("-tracker.pages", 400, 20_000)),
		},
	}, {
		name: "attacks", doc: "Sybil, eclipse and invalid-data attacks with five seeds, against the stock libraries; it takes hours",
		steps: []step{pick(s, testground("attacks -jobs 2 -short"), testground("attacks -jobs 2 -out dist/attacks.md", s.keep("attacks")))},
	}, {
		name: "reach", doc: "NAT traversal against Kubo, on an idle machine",
		needs: namespaces,
		steps: []step{
			testground("reach -out dist/reach.md -table newcomers", s.keep("reach")),
			testground("reach -out dist/reach.md -table events", s.keep("reach")),
			testground("reach -out dist/reach.md -table exchanges", s.keep("reach")),
		},
	}}
}

func crossBuilds(systems []string) (steps []step) {
	for _, system := range systems {
		steps = append(steps,
			command("go build -o", os.DevNull, "./cmd/p2pnode").on(system),
			command("go vet -tags=campaign ./...").on(system),
			command("go vet -C "+rivals+" -tags=campaign ./...").on(system),
		)
	}
	return steps
}

// tour runs the tour of the commands under an emulator, against a native peer.
func (s settings) tour(arch, emulator string) []step {
	binary := "dist/p2pnode-" + arch
	return []step{
		command("go build -o " + binary + " ./cmd/p2pnode").on("linux/" + arch),
		goTest(campaigns+"tour -tour.wrapper "+emulator, s.path("-tour.program", binary)),
	}
}
