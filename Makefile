# Build, test and benchmark targets. `make` alone lists the everyday ones.
# Only Go and make are required. Other tools are pinned in tools/go.mod and built on first use.

FUZZTIME   ?= 30s
N          ?= 30
COUNT      ?= 5
STEPS      ?= 1000000
PROFILES   ?= out/profiles
BENCHFLAGS ?=
TESTFLAGS  ?=
PKG        ?= ./...
BENCH      ?= .
OLD        ?=
OTHER      ?=
PGO        ?= auto
NEW        ?= out/bench.txt

# All targets share one compilation. Only `make build` and `make dist` compile again, with PGO.
# -trimpath lets clones share it too. The linker would discard the debug data.
# The compiler and the linker collect no garbage below 1 GiB. Through -toolexec, no test inherits that.
export GOFLAGS := $(shell go env GOFLAGS) -trimpath -pgo=off -gcflags=all=-dwarf=false '-toolexec=env GOGC=off GOMEMLIMIT=1GiB'
# The program is shipped without cgo, where Pebble has another allocator. Tests get the same.
export CGO_ENABLED := 0
export PGO
# A server that a test starts does not count the disk's other files; see osfile.AsIfEmpty.
export HAREPOST_TEST_EMPTY_DISK := true

# $(call GIVEN,N,200) is N if the caller has set it, and otherwise 200.
GIVEN = $(if $(filter file,$(origin $(1))),$(2),$($(1)))

TOOL := go tool -modfile=tools/go.mod

# The race detector needs cgo and a C compiler. Without one, tests run with a warning.
# The tag spares the compilation of zstd's C sources.
HAVE_RACE := $(shell command -v $$(go env CC) >/dev/null 2>&1 && echo yes)
GOTEST    := go test -vet=off
RACEFLAGS := -race -tags pebblegozstd
RACETEST  := $(if $(HAVE_RACE),CGO_ENABLED=1 $(GOTEST) $(RACEFLAGS),$(GOTEST))

.DEFAULT_GOAL := help
.PHONY: demo-cluster retention openapi-client api-docs help demo build test race lint fuzz crash torture model bench profile microbench microbench-smoke benchstat vuln clean no-race program test-long test-e2e format vet staticcheck signs cluster-torture cluster-catchup

# A target is listed if its line ends with two number signs, one of these groups, a colon and a text.
ALL_GROUPS := everyday checks clients generators campaigns benchmarks release
GROUP      ?= everyday
help:
	$(if $(filter all $(ALL_GROUPS),$(GROUP)),,$(error GROUP=$(GROUP) is no group of targets: use all, or one of $(ALL_GROUPS)))
	@for group in $(if $(filter all,$(GROUP)),$(ALL_GROUPS),$(GROUP)); do \
		echo "$$group:"; \
		awk -F " ## $$group: " '/^[a-z0-9-]+:/ && NF == 2 { sub(/:.*/, "", $$1); printf "  %-22s %s\n", $$1, $$2 }' $(MAKEFILE_LIST); \
		echo; \
	done
	@echo "More targets: make GROUP=all, or one of: $(filter-out everyday,$(ALL_GROUPS))"
	@echo "Variables: PKG=./wal  TESTFLAGS='-run Torn -v'  PGO=off (faster builds)  BENCHFLAGS='--rounds 5'"
	@echo "A target's text names its other variables, with their defaults. docs/contributing/checks.md has more."

demo demo-cluster: PGO := off
demo: build ## everyday: watch a real server deliver, retry and replay webhooks
	bin/harepost demo

demo-cluster: build ## everyday: kill the leader of three nodes under load, and show that nothing is lost
	bin/harepost demo --cluster

build: ## everyday: build bin/harepost
	@echo "Building bin/harepost. The first build takes a few minutes on two cores."
	@tools/progress.sh tools/build.sh bin/harepost

.PHONY: dist
dist: ## release: build archives for Linux and macOS, or PLATFORMS=linux/arm64, with checksums in out/dist
	tools/dist.sh out/dist

# The folder decides a test's tier: test/e2e has a target of its own. Many tests wait for sockets
# or processes, so more of them run at a time than there are CPUs. `make lint` runs vet.
QUICK = $(shell go list ./... | sed -e '\|/test/e2e|d' -e 's|^github.com/harepost/harepost|.|')

# Less garbage collection makes the tests faster.
test: program ## everyday: the quick tests of all packages or PKG=./wal, and smoke tests of the program
	@echo "Running the tests. The first run compiles them, which takes a few minutes on two cores."
	@GOGC=400 tools/progress.sh $(GOTEST) -short -p 4 -parallel 8 $(TESTFLAGS) $(call GIVEN,PKG,$(QUICK))

# These run the program as a process.
test-e2e crash full-disk cluster-torture outbox-torture restore-torture: program
orms openapi-client svix-clients qstash-client qstash-python docs-libraries receivers browser-test: program

# These print times, so they run the program as it is shipped.
SHIPPED := $(CURDIR)/bin/harepost
TIMED   := volume outbox-backlog cluster-catchup console-timing
$(TIMED): build
$(TIMED): export HAREPOST_TEST_PROGRAM := $(SHIPPED)

# Tests with these names run only in `make release-check`.
RELEASE_TESTS := ^Test(ReleaseCheck|OlderRelease)

test-e2e: ## checks: the tests of test/e2e: real servers, crashes, clusters, upgrades and the docs
	$(GOTEST) -parallel 6 -timeout 30m -skip '$(RELEASE_TESTS)' $(TESTFLAGS) $(call GIVEN,PKG,./test/e2e/...)

# The tests of traces link it themselves, from the packages that this has compiled.
.PHONY: collector released
collector:
	go build -C test/collector -o /dev/null .

# The last release, from which the tests of upgrades start.
released:
	tools/released.sh

test-long: export GOGC := 400
test-long: program ## checks: the tests that `make test` skips or shrinks, or all of PKG=./wal, in full size
	packages=$$(tools/sized-tests.sh $(QUICK)) && $(GOTEST) -p 4 -parallel 8 -timeout 30m $(call GIVEN,PKG,$$packages) $(TESTFLAGS)

# The other folders are left to `make release-check`.
CONCURRENT = $(shell tools/concurrent-packages.sh $(filter ./wal% ./engine% ./raftstore% ./transport%,$(QUICK)))
.PHONY: test-race race-packages test-tools
test-race: export GOGC := 400
test-race: export GORACE := atexit_sleep_ms=0
test-race: no-race program ## checks: the quick tests of wal, engine, raftstore and transport, or PKG=./api, with the race detector
	$(RACETEST) -short -p 3 -parallel 4 -timeout 40m $(TESTFLAGS) $(call GIVEN,PKG,$(CONCURRENT))

# Only compiles what test-race needs, so that CI can do it while other tests wait.
race-packages:
	CGO_ENABLED=1 go list $(RACEFLAGS) -export -test $(CONCURRENT) >/dev/null

# They read files outside their module, which the cache does not see.
test-tools: ## checks: the tests of the modules tools and test/deploy, which checks the chart, the alerts and the dashboard
	go test -C tools -vet=off -count=1 ./...
	go test -C test/deploy -vet=off -count=1 .

# One step at a time, because the benchmarks' tests need the machine alone.
.PHONY: release-check
release-check: export HAREPOST_RELEASE_CHECK := true
release-check: build collector ## release: the checks that are too slow for every commit; `.ci/run release-check` installs their tools
	$(MAKE) test-e2e browser-test HAREPOST_TEST_PROGRAM=$(SHIPPED)
	HAREPOST_TEST_PROGRAM=$(SHIPPED) $(GOTEST) -count=1 -p 1 -parallel 4 -timeout 60m -run '$(RELEASE_TESTS)' ./test/e2e/...
	$(MAKE) race COUNT=1 PKG='$(QUICK)'
	$(MAKE) microbench-smoke
	$(MAKE) test-portable-program
	$(MAKE) cross

.PHONY: cross cross-types test-portable test-portable-program
# `go list -export` compiles the tests without linking them. The results are never run, so
# optimisation and debug information are left out, for speed.
PLATFORMS  ?= darwin/arm64 windows/amd64
CROSSFLAGS := -gcflags='all=-N -l -dwarf=false'
cross: ## release: compile the program and all tests for macOS and Windows, or PLATFORMS=darwin/amd64
	@set -e; for platform in $(PLATFORMS); do \
		echo "compile for $$platform"; \
		export CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
		go list $(CROSSFLAGS) -export -test ./... >/dev/null; \
		go build $(CROSSFLAGS) -ldflags='-s -w' -o /dev/null ./cmd/harepost; \
	done

cross-types: ## checks: type-check the program and all tests for macOS and Windows, without compiling them
	@go build -C tools -o ../bin/typecheck ./typecheck
	@set -e; for platform in $(PLATFORMS); do \
		echo "type-check for $$platform"; \
		CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/} GOGC=300 bin/typecheck; \
	done

PORTABLE = $(shell git grep -lE '^//go:build.*portable' -- '*.go' | xargs -n1 dirname | sort -u | sed 's|^|./|')
test-portable: ## checks: the socket and file code of macOS and Windows, tested here with the build tag portable
	$(GOTEST) -tags portable -short $(TESTFLAGS) $(PORTABLE)

test-portable-program: export HAREPOST_TEST_PROGRAM := $(CURDIR)/bin/test/portable/harepost
test-portable-program: ## release: the log, the demos, a kill and a restore on that code
	go build -tags portable -ldflags=-w -o "$$HAREPOST_TEST_PROGRAM" ./cmd/harepost
	$(GOTEST) -tags portable -short $(TESTFLAGS) ./wal
	$(GOTEST) -tags portable -run 'TestDemo|TestClusterDemoLoses|TestKilledServers|TestRestoreFills' $(TESTFLAGS) ./test/e2e ./cmd/harepost/internal/demo

# The binary that the tests run: without PGO, it shares their compiled code. An unchanged
# binary keeps its modification time, so that cached test results stay valid.
export HAREPOST_TEST_PROGRAM := $(CURDIR)/bin/test/harepost
program:
	@mkdir -p bin/test
	@echo "Building bin/test/harepost."
	@PGO=off COMMIT=test tools/progress.sh tools/build.sh bin/test/new
	@if cmp -s bin/test/new bin/test/harepost; then rm bin/test/new; else mv bin/test/new bin/test/harepost; fi

race: program ## campaigns: run all tests in full size COUNT=5 times under the race detector
ifneq ($(HAVE_RACE),yes)
	@echo "make race needs a C compiler (CC=$$(go env CC))" >&2; exit 1
endif
	$(RACETEST) -count=$(COUNT) -timeout 0 $(TESTFLAGS) $(PKG)

no-race:
ifneq ($(HAVE_RACE),yes)
	@echo
	@echo "*** NOT LOOKING FOR DATA RACES: there is no C compiler."
	@echo "*** The tests run without -race. Install gcc to enable it."
	@echo
	@test "$$HAREPOST_TEST_STRICT" != true
endif

lint: format vet staticcheck signs ## everyday: gofmt, vet, staticcheck and tools/signs; `make -k lint` continues after a failure

format:
	@unformatted=$$(find . -name '*.go' -not -path './out/*' -not -path '*/node_modules/*' | xargs gofmt -l); if [ -n "$$unformatted" ]; then echo "gofmt would change:"; echo "$$unformatted"; exit 1; fi

vet:
	go vet ./...
	go vet -C tools ./...
	go vet -C test/collector .
	go vet -C test/deploy .

staticcheck:
	$(TOOL) staticcheck ./...

# Run the binary from here, so that it prints paths relative to the repository root.
signs:
	@go build -C tools -o ../bin/signs ./signs
	bin/signs .

# Tests have fixed seeds, so that a commit always has the same result. Campaigns draw new ones.
CAMPAIGNS := crash full-disk cluster-torture outbox-torture restore-torture cluster-catchup torture model delivery-model
$(CAMPAIGNS): export HAREPOST_SEED ?= new

fuzz: ## campaigns: run every fuzz target for FUZZTIME=30s
	tools/fuzz.sh $(FUZZTIME)

crash: ## campaigns: test kills, power cuts and corruption N=30 times (overnight: N=1000)
	HAREPOST_CRASH_N=$(N) go test -count=1 -timeout 0 -v -run 'Crash|Kill|Cut|Torn|Flip' $(TESTFLAGS) $(PKG)

.PHONY: full-disk
full-disk: ## campaigns: fill N=30 disks of random size (or DISK_MIB=1024) with a backlog, which must drain (as root)
	HAREPOST_CRASH_N=$(N) HAREPOST_DISK_MIB=$(DISK_MIB) go test -count=1 -timeout 0 -parallel 4 -v -run TestFullDiskCampaign $(TESTFLAGS) ./test/e2e

cluster-torture: ## campaigns: inject N=200 faults into three loaded nodes; OTHER=path adds upgrades (as root: 8 GiB of memory)
	@mkdir -p out
	HAREPOST_TORTURE_N=$(call GIVEN,N,200) HAREPOST_TORTURE_OTHER=$(abspath $(OTHER)) HAREPOST_TORTURE_JSON=$(CURDIR)/out/cluster-torture.json \
		go test -count=1 -timeout 0 -v -run TestClusterLosesNothing $(TESTFLAGS) ./test/e2e/torture

.PHONY: outbox-torture
outbox-torture: ## campaigns: kill the leader N=200 times while it reads an outbox, with faults of the database
	HAREPOST_OUTBOX_N=$(call GIVEN,N,200) go test -count=1 -timeout 0 -v -run TestOutboxLosesAndRepeatsNothing $(TESTFLAGS) ./test/e2e/sources

.PHONY: restore-torture
restore-torture: ## campaigns: destroy the disks of N=20 loaded stores of each kind, and restore them
	HAREPOST_RESTORE_N=$(call GIVEN,N,20) go test -count=1 -timeout 0 -v -run TestRestoresWithSeaweedFS/LostDisk $(TESTFLAGS) ./test/e2e/thirdparty

.PHONY: outbox-backlog
outbox-backlog: ## benchmarks: drain an outbox of N=1000000 rows: time, peak memory and the table's size
	HAREPOST_OUTBOX_ROWS=$(call GIVEN,N,1000000) go test -count=1 -timeout 0 -v -run TestOutboxDrainsABacklog $(TESTFLAGS) ./test/e2e/sources

.PHONY: volume
volume: ## campaigns: N=50000000 signed sends at a limit of 10 GiB, with a kill, exports and a backup (16 GiB in TMPDIR, one to two hours)
	HAREPOST_VOLUME_N=$(call GIVEN,N,50000000) go test -count=1 -timeout 0 -v -run TestHighVolumeAtTheLimit $(TESTFLAGS) ./test/e2e

cluster-catchup: ## campaigns: catch up by snapshot after N=1000000 missed sends (2 GB each of disk and memory, 15 minutes)
	@mkdir -p out
	HAREPOST_TORTURE_AWAY=$(call GIVEN,N,1000000) HAREPOST_TORTURE_JSON=$(CURDIR)/out/cluster-catchup.json \
		go test -count=1 -timeout 0 -v -run TestNodeCatchesUpFromSnapshot $(TESTFLAGS) ./test/e2e/torture

torture: ## campaigns: simulate an hour of three nodes for N=30 seeds (overnight: N=2000); HAREPOST_SEED=... repeats one
	HAREPOST_SIMULATION_N=$(N) GOGC=400 go test -count=1 -timeout 0 -v -run TestClusterSimulation $(TESTFLAGS) ./raftstore

model: ## campaigns: check the scheduler and its wheel against their models for STEPS=1000000
	HAREPOST_SCHEDULER_STEPS=$(STEPS) HAREPOST_WHEEL_STEPS=$(STEPS) go test -count=1 -timeout 0 -v -run 'AtLength' $(TESTFLAGS) ./scheduler/...

.PHONY: delivery-model
delivery-model: program ## campaigns: play N=1000 random scripts of sends, messages and faults, and compare all views with a ledger
	go test -count=1 -timeout 0 -v $(TESTFLAGS) ./test/model -rapid.checks=$(call GIVEN,N,1000)

bench: build ## everyday: compare throughput with a log-only and a stateless forwarder; bin/harepost bench has more scenarios
	@mkdir -p out
	bin/harepost bench throughput --dir out $(BENCHFLAGS)

retention: ## benchmarks: measure the time and disk writes of dropping N=1000000 finished deliveries
	HAREPOST_RETAIN_N=$(if $(filter file,$(origin N)),1000000,$(N)) go test -count=1 -timeout 0 -v -run TestRetentionWritesNextToNothing ./engine/state

.PHONY: history
history: ## benchmarks: store N=10000000 attempts, and as many polled messages, and time their pages
	HAREPOST_HISTORY_N=$(call GIVEN,N,10000000) go test -run '^$$' -bench Pages -benchtime 200x -timeout 0 -v ./engine/state/internal/history

profile: build ## benchmarks: one round of bench, with CPU profiles of server and forwarders into PROFILES=out/profiles
	@mkdir -p $(PROFILES)
	bin/harepost bench throughput --dir out --rounds 1 --profile-dir $(PROFILES) $(BENCHFLAGS)

# Packages with benchmarks are discovered, so that none is missed. go runs them sequentially.
# Compare only runs from an idle machine: benchstat would report other load as a change.
BENCHED = $(shell grep -rl --include='*_test.go' --exclude-dir=tools --exclude-dir=out '^func Benchmark' . | xargs -n1 dirname | sort -u)

# tee hides the exit status of go test, so microbench.ok records success.
microbench: program ## benchmarks: Go benchmarks matching BENCH=. of all packages or PKG=./wal, COUNT=10 times each, into out/bench.txt
	@mkdir -p out
	@rm -f out/microbench.ok
	@(go test -run '^$$' -bench '$(BENCH)' -benchmem -count=$(call GIVEN,COUNT,10) -timeout 0 $(TESTFLAGS) $(call GIVEN,PKG,$(BENCHED)) \
		&& touch out/microbench.ok) | tee out/bench.txt
	@rm out/microbench.ok 2>/dev/null || { echo "*** a benchmark failed: see above" >&2; exit 1; }

microbench-smoke: program ## benchmarks: run every Go benchmark once
	$(GOTEST) -count=1 -run '^$$' -bench . -benchtime 1x -benchmem $(TESTFLAGS) $(call GIVEN,PKG,$(BENCHED))

benchstat: ## benchmarks: compare OLD=before.txt with NEW=out/bench.txt
	@if [ ! -f "$(OLD)" ] || [ ! -f "$(NEW)" ]; then \
		echo "usage: make benchstat OLD=before.txt NEW=out/bench.txt, both from make microbench" >&2; exit 1; fi
	$(TOOL) benchstat $(OLD) $(NEW)

vuln: ## checks: check reachable code against the Go vulnerability database
	tools/vuln.sh

openapi-client: ## clients: generate clients from the OpenAPI documents with npm and run them against a server
	test/openapi-client/run.sh

.PHONY: host-test
host-test: build ## release: run the production and Docker pages in an emulated Debian, as root
	test/host-test/run.sh

.PHONY: lint-release
lint-release: ## checks: actionlint and shellcheck on the workflows and scripts
	actionlint .github/workflows/*.yml
	shellcheck tools/licenses.sh tools/vuln.sh tools/build.sh tools/release.sh tools/sized-tests.sh tools/concurrent-packages.sh .ci/run \
		test/host-test/*.sh test/host-test/guest/*.sh test/e2e/docs/testdata/production/neighbours.sh

.PHONY: lint-js
lint-js: ## checks: ESLint and strict type checks of the JavaScript that tools/jscheck/exempt.txt does not list, with npm
	tools/jscheck/run.sh

.PHONY: svix-clients
svix-clients: ## clients: run Svix's client libraries and their own tests against a server; SVIX_CHECKOUT=path adds Python
	test/svix-clients/run.sh $(TESTFLAGS)

.PHONY: orms
orms: ## clients: deliver the outbox rows that Prisma and GORM insert with their defaults, with npm
	test/orms/run.sh $(TESTFLAGS)

.PHONY: qstash-client
qstash-client: ## clients: call every method of QStash's client library against a server, also as three applications do, with npm
	test/npm-test.sh qstash-client $(TESTFLAGS)

.PHONY: docs-libraries
docs-libraries: ## clients: run the manual's examples that need a library, with npm; DOCS_PYTHONPATH=paths adds Python's
	test/docs-libraries.sh $(TESTFLAGS)

.PHONY: qstash-python
qstash-python: ## clients: run the tests of QStash's Python library from its checkout SOURCE=path against a server, as root
	test/qstash-python/run.sh "$(SOURCE)" $(TESTFLAGS)

.PHONY: receivers
receivers: ## clients: test OAuth2 with oidc-provider, and signature presets and inboxes with their companies' libraries, with npm
	test/npm-test.sh receivers $(TESTFLAGS)

.PHONY: browser-test
browser-test: ## checks: test the console and the portal in Chromium, with npm; SCREENSHOTS=out/shots keeps pictures
	SCREENSHOTS=$(abspath $(SCREENSHOTS)) api/internal/console/browsertest/run.sh $(TESTFLAGS)

.PHONY: console-timing
console-timing: ## benchmarks: time the console and the portal with N=10000000 deliveries; DATA=dir keeps the store
	N=$(call GIVEN,N,10000000) DATA=$(abspath $(DATA)) api/internal/console/browsertest/run.sh timing.js

api-docs: ## generators: generate both OpenAPI documents from the routes and types, and docs/api-reference.md
	$(GOTEST) -count=1 ./api -run '^TestOpenAPIIsFresh$$' -update-openapi
	go run -C tools ./apidocs ../api/openapi.json > docs/api-reference.md

.PHONY: metric-docs
metric-docs: ## generators: generate the table in docs/metrics.md from api/metricdoc/metrics.txt
	$(GOTEST) -count=1 ./api/metricdoc -run '^TestManualListsEveryMetric$$' -update-manual

.PHONY: condition-docs
condition-docs: ## generators: generate the tables in docs/conditions.md from the comments in engine/condition/kinds.go
	$(GOTEST) -count=1 ./engine/condition -run '^TestManualListsEveryKind$$' -update-manual

.PHONY: help-docs
help-docs: program ## generators: generate the tables in docs/settings.md and docs/command-line.md from the program's help
	$(GOTEST) -count=1 ./test/e2e/docs -run '^TestManualListsEvery(Flag|Command)$$' -update-manual

.PHONY: expected
EXPECTED = $(shell git grep --untracked -lE '^func Test.*AsExpected' -- '*_test.go' | xargs -n1 dirname | sort -u | sed 's|^|./|')
expected: program ## generators: write the files in testdata/expected of all packages or PKG=./api, which list routes, fields, flags and metrics
	$(GOTEST) -count=1 -run 'AsExpected$$' $(call GIVEN,PKG,$(EXPECTED)) -update-expected

.PHONY: manifests
manifests: ## generators: generate deploy/kubernetes from the Helm chart, and copy the alerts and the dashboard into it
	tools/manifests.sh

.PHONY: locales
GLOBALS := internal/script/worker/globals
locales: ## generators: renew the locale tables of scripts, and the results that their test expects, from the installed Node
	node tools/locales/tables.js $(GLOBALS)/cldr
	TZ=UTC node tools/locales/golden.js $(GLOBALS)/cldr > $(GLOBALS)/testdata/node.jsonl

.PHONY: locales-compare
locales-compare: ## campaigns: compare N times as many random expressions of scripts with the installed Node
	mkdir -p out && TZ=UTC node tools/locales/golden.js $(GLOBALS)/cldr $(call GIVEN,N,30) > out/node.jsonl
	HAREPOST_NODE_RESULTS=$(CURDIR)/out/node.jsonl go test -count=1 -run TestResultsAreThoseOfNode ./$(GLOBALS)

.PHONY: zones
zones: ## generators: renew the built-in time zone rules from IANA, or FROM=2026f, or FROM=/usr/share/zoneinfo
	tools/zones.sh "$(FROM)"

clean: ## everyday: remove build and test output
	rm -rf bin out tools/jscheck/node_modules test/openapi-client/node_modules test/qstash-client/node_modules test/orms/prisma/node_modules test/receivers/node_modules test/svix-clients/javascript/node_modules
