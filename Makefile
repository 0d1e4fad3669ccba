# A newcomer needs Go, git and make.

FUZZTIME ?= 30s

# The same flags for all targets, so that a package is compiled once.
export GOFLAGS     += -trimpath
export CGO_ENABLED ?= 0

# The modules beside the root one.
MODULES := e2e examples deploy/check deploy/release tools/docs
SCRIPTS := .ci/run $(wildcard deploy/*.sh deploy/*/*.sh tools/*.sh)
TOOL    := go tool -modfile=$(CURDIR)/tools/go.mod

.PHONY: build run cluster image image-nsq up down test lint fuzz e2e bench clean help

build: ## build the programs into bin/, static
	@bash tools/build.sh bin/ ./cmd/...

run: build ## start one replica on the default ports, with its data in ./data
	exec bin/raftlookupd -data-path=data

cluster: build ## three replicas on this machine until Ctrl-C; data in ./data/r1 and so on
	@bash deploy/cluster.sh

.PHONY: cluster-secure up-secure
cluster-secure: build ## the same with TLS, a token, permissions and limits; it prints how to talk to them
	@bash deploy/secure/cluster.sh

# Images hold Linux programs, whatever this machine runs. They are kept apart from those of `make build`.
BUILD_FOR_IMAGE := GOOS=linux CGO_ENABLED=0 go build -trimpath -buildvcs=false

image: ## the image raftlookupd:latest
	$(BUILD_FOR_IMAGE) -o bin/linux/ ./cmd/...
	docker build -q -t raftlookupd:latest .

image-nsq: ## the image raftlookupd-nsq:latest with NSQ's programs, for machines that reach no registry
	@set -e; for p in nsqd nsqadmin nsq_to_file; do \
		(cd e2e && $(BUILD_FOR_IMAGE) -o ../deploy/nsq/bin/$$p github.com/nsqio/nsq/apps/$$p); done
	docker build -q -t raftlookupd-nsq:latest deploy/nsq

# `docker compose` where Docker has it, else the command docker-compose.
COMPOSE := $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)

up: image ## three replicas in containers
	$(COMPOSE) up -d

SECURED := -f docker-compose.yml -f deploy/secure/docker-compose.yml

up-secure: image ## the same with TLS, permissions and limits; deploy/secure/docker-compose.yml says how to talk to them
	$(COMPOSE) $(SECURED) up -d

down: ## stop them, and remove their data
	$(COMPOSE) $(SECURED) --profile nsq down -v

# The race detector needs a C compiler.
RACE := $(shell command -v cc gcc clang >/dev/null 2>&1 && echo -race)

# Some packages wait most of the time, so there are two for each processor.
test: ## every test of the root module, with the race detector if there is a C compiler
	@test -n "$(RACE)" || echo "without the race detector, because there is no C compiler; on Debian: apt-get install gcc libc6-dev"
	@echo "the first time, a few minutes pass before the first line"
	CGO_ENABLED=$(if $(RACE),1,0) go test $(RACE) -p $$((2 * $$(getconf _NPROCESSORS_ONLN))) -shuffle=on -timeout 20m ./...

.PHONY: library-proofs
library-proofs: ## whether the bugs of hashicorp/raft are still there that cluster/DESIGN.md lists; after a change of go.mod
	LIBRARY_PROOFS=1 go test -count=1 ./cluster/librarybugs

.PHONY: install-check
install-check: ## go install from a clone into an empty GOPATH; after a change of go.mod
	cd e2e && E2E_LONG=1 go test -count=1 -run '^TestGoInstall$$' .

.PHONY: smoke
smoke: ## the released programs and the data path on this platform, and the programs for linux/arm64 if QEMU is installed
	SMOKE=1 go test -count=1 ./internal/platform ./cluster/internal/storage ./cmd/raftlookupd

# A workspace of all modules, so that what they share is read once.
EVERYTHING := ./... $(MODULES:%=./%/...)
lint: ## what must be clean before a commit
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "gofmt -w $$unformatted"; exit 1; }
	@set -e; for script in $(SCRIPTS); do bash -n "$$script"; done
	@set -e; for dir in . $(MODULES); do go list -C $$dir -deps -test ./... >/dev/null; done # whether each go.mod has what it needs
	@mkdir -p bin; rm -f bin/go.work; cd bin; go work init $(MODULES:%=../%) ..
	GOWORK=$(CURDIR)/bin/go.work go vet $(EVERYTHING)
	GOWORK=$(CURDIR)/bin/go.work $$($(TOOL) -n staticcheck) $(EVERYTHING)
	GOWORK=$(CURDIR)/bin/go.work $$($(TOOL) -n ineffassign) $(EVERYTHING)
	$(TOOL) errcheck -ignoretests ./...
	$(TOOL) unparam ./...
	$(TOOL) actionlint .github/workflows/*.yml
	go build -C tools -o $(CURDIR)/bin/typecheck ./cmd/typecheck
	cd tools/docs && go test -count=1 ./... # links, and whether the reference is that of the code
	@set -e; for os in windows darwin freebsd; do echo "typecheck for $$os"; GOOS=$$os bin/typecheck; done # tests too, which no release compiles

.PHONY: test-tools
test-tools: ## install what all the tests need, on Debian; takes root
	.ci/run install

fuzz: ## run each fuzz target for FUZZTIME (30s)
	@grep -rEo --include='*_test.go' '^func Fuzz[A-Za-z]+' . | sort | while IFS=': ' read -r file _ target; do \
		echo "fuzz $$(dirname "$$file") $$target"; \
		go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x "$$(dirname "$$file")" </dev/null || exit 1; \
	done

# Tests mostly wait, so two packages of them run at once.
E2EPACKAGES ?= 2
e2e: ## the real programs side by side
	go build -C e2e -o $(CURDIR)/bin/e2e/ tool
	go build -o bin/e2e/ ./cmd/...
	cd e2e && E2E_PROGRAMS=$(CURDIR)/bin/e2e go test -count=1 -p $(E2EPACKAGES) -timeout 30m ./...

.PHONY: mutants torture torture-quick torture-scenarios torture-long

PKG  ?= ./fsm
N    ?= 20
SEED ?= 1
mutants: ## plant N bugs into PKG, one at a time, and list those that its tests miss (PKG=./fsm,./httpapi N=20 SEED=1)
	go build -C tools -o $(CURDIR)/bin/mutants ./cmd/mutants
	bin/mutants -pkg $(PKG) -n $(N) -seed $(SEED)

# Choose with TORTUREFLAGS='-seed 3 -replicas 5 -faults f1,f3'; e2e/torture/README.md says more.
torture: ## break a cluster for five minutes, and see which promises hold; needs root
	cd e2e && go run ./cmd/torture -minutes 5 $(TORTUREFLAGS)

# Both run at once, because each waits most of the time. What the first one says is shown when the second one has ended.
torture-quick: ## the same for one minute, with seed 1 and the race detector, and with a seed of chance
	go build -C e2e -o $(CURDIR)/bin/torture ./cmd/torture
	@cd e2e && { ../bin/torture -seed 1 -race -minutes 1 $(TORTUREFLAGS) >../bin/torture-1.log 2>&1 & first=$$!; \
	../bin/torture -minutes 1 $(TORTUREFLAGS); second=$$?; wait $$first; first=$$?; \
	cat ../bin/torture-1.log; exit $$((first + second)); }

torture-scenarios: ## what users met first, each by itself
	cd e2e && go run ./cmd/torture -scenario all $(TORTUREFLAGS)

# Without restarts, because only a process that lives for long shows that it does not grow.
torture-long: ## the same for eight hours, with a fault now and then, to see that nothing grows
	cd e2e && go run ./cmd/torture -minutes 480 -longest 60s -calm 90s -faults f2,f3,f4,f5,f6,f7,f9,f18 $(TORTUREFLAGS)

.PHONY: deploy-check
deploy-check: ## the systemd unit, the Helm chart, Kubernetes manifests and compose files, as far as that goes without the real thing
	cd deploy/check && go test -count=1 -timeout 20m ./...

.PHONY: kubernetes-check
kubernetes-check: build image image-nsq ## the Helm chart in a real Kubernetes cluster, which kind makes; needs kind, kubectl and helm
	kind create cluster --name raftlookupd --kubeconfig bin/kubeconfig --wait 5m
	@trap 'kind delete cluster --name raftlookupd' EXIT; kind load docker-image --name raftlookupd raftlookupd:latest raftlookupd-nsq:latest && \
	KUBECONFIG=$(CURDIR)/bin/kubeconfig bash deploy/check/cluster.sh

.PHONY: manifests chart

manifests: ## write the manifests for kubectl from the Helm chart in deploy/helm
	cd deploy/check && go test -count=1 -run '^TestManifestsComeFromTheChart$$' . -update

# The same bytes each time.
CHART_VERSION = $(shell awk '$$1 == "version:" {print $$2}' deploy/helm/Chart.yaml)
CHARTS ?= bin
chart: ## the Helm chart as an archive: CHARTS/raftlookupd-VERSION.tgz (CHARTS=bin)
	mkdir -p $(CHARTS)
	tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --exclude=helm/ci \
		--transform 's|^helm|raftlookupd|' -C deploy -cf - helm | gzip -n9 >$(CHARTS)/raftlookupd-$(CHART_VERSION).tgz

# Choose with BENCHFLAGS='-rows lookup -out table.md'; bench/README.md names them all.
bench: ## nsqlookupd and raftlookupd side by side in one table, a quarter of an hour
	cd bench && go run ./cmd/bench $(BENCHFLAGS)

.PHONY: bench-quick
bench-quick: ## the same in small, to see that it works, and its tests
	cd bench && go test -count=1 -timeout 20m ./...
	cd bench && go run ./cmd/bench -quick $(BENCHFLAGS)

.PHONY: bench-micro
bench-micro: ## the packages' own benchmarks, for benchstat
	go test -run '^$$' -bench . -benchmem ./...

.PHONY: docs install

docs: ## write what is made from the code: reference, manual pages, and the plots of the benchmark
	cd tools/docs && go test -count=1 ./reference -run '^TestPagesAreUpToDate$$' -update
	cd bench && go test -count=1 . -run '^TestPlotsAreUpToDate$$' -update

PREFIX ?= /usr/local

install: build ## programs, manual pages, documents, completions and the systemd units, below PREFIX (/usr/local) and DESTDIR
	@set -e; umask 022; to=$(DESTDIR)$(PREFIX); \
	install -d $$to/bin $$to/share/man/man1 $$to/share/man/man8 $$to/share/bash-completion/completions \
		$$to/share/zsh/site-functions $$to/share/fish/vendor_completions.d $$to/lib/systemd/system $$to/lib/sysusers.d; \
	install bin/raftlookupd bin/lookupctl $$to/bin; \
	install -m 644 docs/man/raftlookupd.8 $$to/share/man/man8; \
	install -m 644 docs/man/lookupctl.1 $$to/share/man/man1; \
	go build -C deploy/release -o $(CURDIR)/bin/documents ./cmd/documents; \
	bin/documents $$to/share/doc/raftlookupd; \
	bin/lookupctl completion bash >$$to/share/bash-completion/completions/lookupctl; \
	bin/lookupctl completion zsh >$$to/share/zsh/site-functions/_lookupctl; \
	bin/lookupctl completion fish >$$to/share/fish/vendor_completions.d/lookupctl.fish; \
	for unit in raftlookupd.service raftlookupd-backup.service raftlookupd-backup.timer; do \
		sed 's|/usr/local/bin/|$(PREFIX)/bin/|' deploy/systemd/$$unit >$$to/lib/systemd/system/$$unit; done; \
	install -m 644 deploy/systemd/raftlookupd.sysusers $$to/lib/sysusers.d/raftlookupd.conf

.PHONY: dist dist-check publish publish-image

# Choose with DISTFLAGS='-targets linux/amd64'. The same commit and version of Go give the same bytes.
dist: ## archives for every platform, deb, rpm, the Helm chart, SBOM and checksums, into dist/
	rm -rf dist
	@$(MAKE) --no-print-directory chart CHARTS=dist
	cd deploy/release && go run ./cmd/dist $(DISTFLAGS) $(CURDIR)/dist

dist-check: ## whether two builds are the same, and what deb and rpm do in a Debian with systemd; needs root, mmdebstrap and systemd-nspawn
	cd deploy/release && go test -count=1 ./...

# The notes are the release's section of the CHANGELOG, with links that work outside of the repository.
DIST    := dist
CHANGES := CHANGELOG.md
publish: ## make a release on GitHub of what `make dist` has built, as TAG=v0.2.0; needs gh
	@grep -q '^const Binary = "$(TAG:v%=%)"' internal/version/version.go || { echo "TAG is '$(TAG)', and internal/version has another version"; exit 1; }
	@set -e; notes=$$(awk '/^## / {on = index($$0, "## $(TAG:v%=%)") == 1; next} on' $(CHANGES) | \
		sed -E 's#\]\(([^:)]+\))#](https://github.com/raftlookupd/raftlookupd/blob/$(TAG)/\1#g'); \
	test -n "$$notes" || { echo "$(CHANGES) has no section \"## $(TAG:v%=%)\""; exit 1; }; \
	gh release create $(TAG) --verify-tag --title $(TAG) --notes "$$notes" $(DIST)/*

# BuildKit would add an attestation to each image, and docker manifest refuses those. Older builders do not note the platform.
IMAGE         := ghcr.io/raftlookupd/raftlookupd
MANIFESTFLAGS :=
publish-image: ## push the image for amd64 and arm64 as IMAGE:TAG without its v, with GH_TOKEN or after docker login
	@test -z "$$GH_TOKEN" || echo "$$GH_TOKEN" | docker login ghcr.io -u "$$GITHUB_ACTOR" --password-stdin
	@set -e; name=$(IMAGE):$(TAG:v%=%); for arch in amd64 arm64; do \
		GOARCH=$$arch $(BUILD_FOR_IMAGE) -o bin/linux/ ./cmd/...; \
		BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build -q --platform linux/$$arch -t $$name-$$arch .; docker push -q $$name-$$arch; done; \
	docker manifest create $(MANIFESTFLAGS) $$name $$name-amd64 $$name-arm64; \
	docker manifest annotate --arch arm64 $$name $$name-arm64; \
	docker manifest push --purge $(MANIFESTFLAGS) $$name

clean: ## remove what build and dist made
	rm -rf bin dist

help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "make %-12s %s\n", $$1, $$2}' Makefile
