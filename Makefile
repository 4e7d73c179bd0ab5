# Targets with a comment behind ## are listed by a bare "make".

# Empty without a tag: the programs then report a development version with the commit.
VERSION ?= $(shell git describe --tags --dirty 2>/dev/null)
COMMIT  := $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
# Not stamped by go build itself: that fails where git distrusts the checkout's owner.
GOBUILD  = CGO_ENABLED=0 go build -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION) -X warren/cmd/internal/release.commit=$(COMMIT)'
STATICCHECK = go run honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK = go run golang.org/x/vuln/cmd/govulncheck@v1.10.0
# What the image that replaces RabbitMQ's is built on: any Debian or Ubuntu.
BASE ?= debian:trixie-slim
# How long "make fuzz" runs each fuzz target.
FUZZTIME ?= 10s

# All targets compile as a release does, so they share one build cache and need no C compiler.
export CGO_ENABLED = 0
export GOFLAGS += -buildvcs=false -trimpath
# The integration tests choose ports and measure load, so no two targets run at once.
.NOTPARALLEL:

.DEFAULT_GOAL := help
.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  \1\t\2/p' $(MAKEFILE_LIST) | expand -t 16

.PHONY: build
build: ## build bin/warren, bin/warrenctl and bin/warrenperf, static
	$(GOBUILD) -o bin/ ./cmd/warren ./cmd/warrenctl ./cmd/warrenperf

.PHONY: gen
gen: ## write again what is generated: from the AMQP specification, the settings, the tests' rows
	go generate ./...

.PHONY: lint
lint: ## gofmt, go vet, staticcheck; generated files are up to date
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then \
		echo "not formatted (gofmt -w):"; echo "$$unformatted"; exit 1; fi
	go vet ./...
	GOOS=darwin go vet ./...
	$(STATICCHECK) ./...
	@git rev-parse --is-inside-work-tree >/dev/null || exit 1; \
	sums() { git ls-files -coz --exclude-standard | xargs -0 sha256sum 2>/dev/null | sort -k 2; }; \
	before=$$(sums); go generate ./... || exit 1; \
	if [ "$$before" != "$$(sums)" ]; then echo "generated files were not up to date: commit what make gen changes"; exit 1; fi

.PHONY: lint-all
lint-all: lint ## also golangci-lint and actionlint, which must be installed
	golangci-lint run
	actionlint

.PHONY: vuln
vuln: ## known vulnerabilities in the code that the programs call; needs vuln.go.dev
	$(GOVULNCHECK) $(VULN_ARGS) ./cmd/...

# Each test runs in exactly one of "test" and "test-extended": one skips the names that the other runs.
space := $(subst ,, )
EXTENDED = '^($(subst $(space),|,$(filter Test%,$(shell cat integration/extended.txt))))$$'
UNIT = $(filter-out warren/integration%,$(shell go list ./...))
# "make lint" runs go vet.
GOTEST = go test -vet=off
INTEGRATION = WARREN_BIN='$(CURDIR)/bin' $(GOTEST) -count=1 -timeout 25m -p 1 -parallel 4

.PHONY: test
test: unit build ## tests that need only Go, real clusters included; about six minutes
	@echo go test ./integration/..., without the extended tests
	@$(INTEGRATION) -skip $(EXTENDED) ./integration/...

.PHONY: test-all
test-all: test test-extended ## all tests; as root on Debian, installs docker and other languages' clients

.PHONY: test-extended
test-extended: build setup chart ## only what test-all adds: integration/extended.txt and the Helm chart
	@echo go test ./integration/..., the extended tests
	@$(INTEGRATION) -run $(EXTENDED) ./integration/...

# Several packages mostly wait, so four run at once even on two cores.
.PHONY: unit
unit: ## only the tests of the packages
	@echo go test ./..., without integration
	@$(GOTEST) -timeout 15m -p 4 $(UNIT)

# A module of its own keeps Helm's dependencies out of go.mod.
.PHONY: chart
chart: ## tests of the Helm chart; CHART_ARGS=-update renders deploy/kubernetes again
	go -C deploy/helm test -vet=off . $(CHART_ARGS)

# Variables of integration/chaos; see its doc.go.
CHAOS_TIME ?= 10m
.PHONY: chaos
chaos: ## faults of all kinds on real clusters, judged by history, as root; CHAOS_TIME=2h CHAOS_SEED=1
	CHAOS_TIME=$(CHAOS_TIME) go test -buildvcs=false -count=1 -v -timeout 0 -run '^TestChaos$$' ./integration/chaos

# For what it needs, see integration/kubernetes/doc.go.
.PHONY: kubernetes
kubernetes: ## test the Helm chart on the cluster that kubectl points to; KUBE_IMAGE=REPOSITORY:TAG
	KUBE_IMAGE='$(or $(KUBE_IMAGE),$(error set KUBE_IMAGE to an image that the cluster can pull))' \
		go test -buildvcs=false -count=1 -v -timeout 0 ./integration/kubernetes

# For the variables, see "Simulation tests" in docs/testing.md. With GODEBUG, a panic names its seed.
SIM_TIME ?= 5m
.PHONY: sim
sim: ## both simulations of clusters under virtual time and faults, each for SIM_TIME=1h; SIM_SEED=1
	GODEBUG=tracebacklabels=1 SIM_TIME=$(SIM_TIME) go test -buildvcs=false -count=1 -v -p 1 -timeout 0 -run '^TestSim$$' ./cluster ./node

WORST_TIME ?= 10m
.PHONY: worst
worst: ## search the state machine for its worst cases for WORST_TIME=10m; WORST_ARGS="-seed 1"
	go test -buildvcs=false -count=1 -v -timeout 0 -run '^TestSearch$$' ./fsm/fsmtest/worst -time $(WORST_TIME) $(WORST_ARGS)

RACE = $(filter-out warren/fsm%,$(UNIT))
.PHONY: race
race: ## tests of the packages but fsm, which knows no goroutine, under the race detector (needs a C compiler)
	@CGO_ENABLED=1 $(GOTEST) -race -timeout 15m $(RACE)

# Compiles what "chart" and "race" will need; .ci/run does so while other tests wait.
.PHONY: precompile
precompile:
	go -C deploy/helm list -export -test . >/dev/null
	@CGO_ENABLED=1 go list -race -export -test $(RACE) >/dev/null

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (10s)
	@set -e; for package in $$(go list ./... | grep -v /integration); do \
		tests=$$(go test -buildvcs=false -list '^Fuzz' $$package); \
		for target in $$(echo "$$tests" | grep '^Fuzz'); do \
			echo "$$package $$target"; \
			run="go test -buildvcs=false -run ^$$ -fuzz ^$$target\$$ -fuzztime $(FUZZTIME) -fuzzminimizetime 1s -timeout 10m $$package"; \
			$$run || { echo "once more: a real finding fails again, a deadline of the fuzzer's own does not"; $$run; }; \
		done; \
	done

.PHONY: bench
bench: build ## measure three local nodes, and another broker at PEER_URIS; BENCH_ARGS="--rows 16b,rpc --runs 5"
	deploy/bench/bench.sh $(BENCH_ARGS)

.PHONY: bench-growth
bench-growth: build ## measure how cost grows, into docs/performance; GROWTH_ARGS="--time 1", GROWTH_AXES=size,queues
	deploy/bench/growth.sh $(GROWTH_ARGS)

# --snapshot takes VERSION instead of a tag and publishes nothing. Parallel builds would enter the
# archives in random order. IMAGE is the chart's default image.
.PHONY: release
release: ## archives, packages and chart in dist/, with goreleaser; VERSION=1.2.3
	VERSION='$(VERSION)' IMAGE='$(IMAGE)' goreleaser release --snapshot --clean --parallelism 1 $(RELEASE_ARGS)

.PHONY: dev
dev: build ## a cluster of three processes on this machine; data in .data/dev
	@bin/warren dev --nodes 3 --data-dir .data/dev

# What the integration tests and the containers need of the machine.
.PHONY: setup
setup:
	deploy/setup.sh
	deploy/dockerd.sh

.PHONY: image
image: ## the image warren:rabbitmq, to put in place of rabbitmq:4-management in compose files
	docker build --target rabbitmq --build-arg 'BASE=$(BASE)' \
		--build-arg GO_IMAGE --build-arg GOPROXY -t warren:rabbitmq .

.PHONY: clean
clean: ## remove bin, dist and the data of "make dev"
	rm -rf bin dist .data
