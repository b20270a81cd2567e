# `make help` lists the commands that are marked `##`, and `make help-all` also those for maintainers, marked `#:`.

RUNS ?= 1000
GRADE := cargo run -p grade --
MUTANTS = cargo run -p mutants -- $(if $(JOBS),--jobs $(JOBS)) $(if $(ONLY),--only $(ONLY)) $(addprefix --shard=,$(SHARD))
BOOK := cargo run -p labbook --
CONTENTS = $(addprefix --labs=,$(LABS)) $(if $(filter yes,$(RESTORE)),--restore)
.DEFAULT_GOAL := help

# Not from the environment, where these names may mean something else.
DIR :=
SECRET :=
ASSIGNMENT :=
SHARD :=
GRADED :=

list = grep -hE '^[0-9A-Za-z-]+: $(1) ' Makefile | awk -F ': $(1) ' '{ printf "%-19s%s\n", $$1, $$2 }'
COMMON := \#\#
MAINTAINERS := \#:

help: ## list these commands; `make help-all` adds those for maintainers
	@$(call list,$(COMMON))

help-all: help
	@printf '\nFor maintainers:\n'
	@$(call list,$(MAINTAINERS))

learn: ## create your own folder for the labs; later, add labs or update it: make learn DIR=../my-labs LABS=3 (GRADED=mit: score only MIT's tests)
	@test -x target/learn/debug/learn || echo "Building the program that makes your folder (up to a minute, once)"
	@cargo learn $(if $(DIR),"$(DIR)") $(CONTENTS) $(addprefix --supplied=,$(SUPPLIED)) $(addprefix --graded=,$(GRADED))

3A: ## run the tests of part 3A; every part has such a command
	cargo test $@
$(foreach lab,0 1 2 3 4 5 6 7 8 9,$(eval $(lab)%: ; cargo test $$@))

test: #: run every test of the workspace
	cargo test --workspace

e2e: #: run the end-to-end tests as a student, an instructor and an engineer (Linux): make e2e ONLY=student
	scratch=$$(mktemp -d) && trap 'rm -rf "$$scratch"' EXIT && chmod 755 "$$scratch" && \
	    E2E_DIR=$${E2E_DIR:-$$scratch} cargo test -p e2e -- --ignored --test-threads=1 $(ONLY)

lint: #: check format, clippy and rustdoc; warnings are errors
	cargo fmt --all --check
	cargo clippy --workspace --all-targets --all-features -- -D warnings
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --lib # also the internal crates

sweep: ## run graded tests on many seeds: make sweep RUNS=1000 ONLY=3A
	$(GRADE) sweep --fresh --runs $(RUNS) $(PART) $(ONLY)

hunt: TIME := 1m
hunt: ## steer faults towards rare states: make hunt TIME=10m ONLY=raft (or snapshots, kv)
	$(GRADE) sweep --hunt --fresh --time $(TIME) $(ONLY)

real: ## test the service in real processes, with sockets, disks and faults (needs Lab 4)
	cargo test real

cluster: ## run three servers for Redis clients, with a live page
	cargo run -p raftd -- cluster --page

real-mutants: RUNS := 3
real-mutants: #: run servers in real processes, and bring failures back: make real-mutants ONLY=K01,C02 RUNS=3
	$(MUTANTS) --runs $(RUNS) real

real-figures: #: measure raftd (needs etcd): make real-figures ONLY="rpc puts large failover volume recovery kills"
	cargo build --release -p raftd --bins --examples
	target/release/examples/figures $(ONLY)

real-clients: #: install Redis clients in target/clients, and test raftd with them (needs pip and npm; on Debian, root)
	command -v redis-cli && command -v promtool || apt-get install --no-install-recommends -y redis-tools prometheus
	pip install -q --upgrade --target target/clients/python redis
	npm install -s --prefix target/clients redis ioredis
	cargo test -p raftd libraries -- --ignored

fuzz: #: feed a million mutated inputs to each parser of raftd
	FUZZ_INPUTS=1000000 cargo test -p labhost fuzzed

soak: #: run the graded tests and stress tests of Labs 3 and 4, about 100,000 runs (half an hour on two cores)
	$(GRADE) sweep --runs 300 3A 3B 3C 3D
	$(GRADE) sweep --runs 200 4A 4B
	$(GRADE) sweep --runs 900 --tables torture

budgets: RUNS := 100
budgets: #: print how close runs come to the limits of the Lab 3 tests: make budgets RUNS=100
	rm -f target/budgets.jsonl
	-LAB_RUNS=$(RUNS) LAB_RECORDS=$(CURDIR)/target/budgets.jsonl cargo test -q -p labtests raft_3
	cargo run -p labrecord --example budgets -- target/budgets.jsonl

doctor: ## check this machine: toolchain, cores, memory, speed, determinism
	$(GRADE) doctor

determinism: #: check that a seed gives the same run every time, in debug and release builds and on OS threads
	LAB_CHECK=determinism cargo test
	.ci/same-everywhere

other-systems: #: check the builds for macOS and Windows; compare traces under wine and qemu (Debian, root): make other-systems ONLY=wine
	.ci/other-systems $(or $(ONLY),check wine qemu)

mutants: RUNS := 200
mutants: #: check that buggy and hollow solutions fail, and correct ones pass: make mutants ONLY=R01,H,4B RUNS=200 JOBS=4 SHARD=2/8 FRESH=word
	$(MUTANTS) --runs $(RUNS) $(addprefix --fresh=,$(FRESH)) run

smoke: #: check on a few patches that each rule fires, as CI does: make smoke ONLY=R01,4B
	cargo build --workspace --bin mutants # with the features of `make test`, whose build it uses
	target/debug/mutants $(if $(JOBS),--jobs $(JOBS)) $(if $(ONLY),--only $(ONLY)) smoke

compare: #: check that no buggy server is found later than its lab's MATRIX.csv says: make compare ONLY=R50
	$(MUTANTS) compare

fairness: RUNS := 1
fairness: #: check that no verdict depends on view or on the names of methods and fields: make fairness ONLY=R01,C310
	$(MUTANTS) --runs $(RUNS) fairness

explain: #: count the reports of buggy servers that infer the incorrect step: make explain ONLY=R50 (QUICK=yes: print them; GOAL=90: fail below 90 %)
	$(MUTANTS) explain $(if $(QUICK),--quick) $(addprefix --goal=,$(GOAL))

truth: #: check what reports quote against the log, and what they infer against `view`: make truth ONLY=R SHARD=2/8 (QUICK=yes: only quotes)
	$(MUTANTS) truth $(if $(QUICK),--quick)

spec: #: check that the specification refuses the runs that `make explain` has recorded
	$(MUTANTS) spec

false-positives: RUNS := 1
false-positives: #: check that timelines report no violation of correct servers: make false-positives ONLY=3 RUNS=2 SHARD=2/8
	$(MUTANTS) --runs $(RUNS) false-positives

search: RUNS := 10000
search: #: run systematic exploration on buggy Rafts: make search ONLY=R50,R80 RUNS=10000
	$(MUTANTS) --runs $(RUNS) search

methods: #: print how soon each way of testing finds each bug: make methods ONLY=R26 METHODS="hunt,torture --seconds 9"
	$(MUTANTS) methods $(METHODS)

CRATE ?= raft
cargo-mutants: #: run the tests on every mutant that cargo-mutants generates: make cargo-mutants CRATE=raft DESIGN=timers
	$(MUTANTS) --wrong-runs 10 --limit 120 cargo-mutants $(CRATE) $(addprefix --design=,$(DESIGN))

third-party: RUNS := 100
third-party: #: run the tests on third-party Rafts: make third-party NAMES=tikv RUNS=100 ONLY=3A
	places=$$(cargo run -p mutants -- third-party $(NAMES)) || exit; status=0; for place in $$places; do \
	    $(GRADE) sweep --tables --root $$place --runs $(RUNS) $(if $(JOBS),--jobs $(JOBS)) $(ONLY) || status=1; \
	done; exit $$status

released-solution: #: run the graded tests on the solutions of the releases
	.ci/other-solutions

packages: #: pack the crates; install grade and raftd from the packages and from git, and use them (some minutes)
	.ci/packages --install

example: #: run the examples outside the workspace
	.ci/example

dead-faults: #: check that tests notice when one of the tester's faults does nothing
	.ci/dead-faults

handout: ## write or update the tree for students, and check it: make handout DIR=target/handout LABS=2,3
	$(GRADE) handout $(if $(DIR),--out="$(DIR)") $(CONTENTS)

PACK = cargo run -p gradescope -- --for $@ $(addprefix --assignment=,$(ASSIGNMENT)) $(addprefix --tests=,$(ONLY)) \
    $(addprefix --time-limit=,$(TIME_LIMIT)) $(addprefix --secret=,$(SECRET))

gradescope: ## pack the autograder for Gradescope: make gradescope ASSIGNMENT=lab3 (or ONLY=raft_3) TIME_LIMIT=20m
	$(PACK)

prairielearn: ## pack an image and a question for PrairieLearn: make prairielearn IMAGE=yourname/raftlab
	$(PACK) $(addprefix --image=,$(IMAGE))

classroom50: ## pack the autograder for Classroom 50
	$(PACK)

attacks: #: grade submissions that try to cheat (some minutes)
	cargo test -p grade --test attacks --test real -- --ignored

class-trials: #: grade a toy class of 200, cut gradings off, and run the Slurm jobs (as root; needs slurm-wlm and strace)
	cargo test -p grade --test class -- --ignored --nocapture --test-threads=1

newcomer: #: check that the lab can be solved in the hand-out, part by part (some minutes)
	cargo test -p grade --test students -- --ignored

BROWSER_PAGES ?= target/timeline-pages
browser-tests: #: test timelines in a browser (needs node and Chromium)
	cd harness/raft/timeline/browser && npm install --no-audit --no-fund --silent
	harness/raft/timeline/browser/pages.sh $(BROWSER_PAGES)
	node harness/raft/timeline/browser/run.mjs $(BROWSER_PAGES) $(if $(PICTURES),$(PICTURES))

live-page-test: WITHIN := 2
live-page-test: #: test the live page in a browser; a new leader must appear WITHIN=2 seconds
	cd harness/raft/timeline/browser && npm install --no-audit --no-fund --silent
	cargo build -q -p raftd
	node harness/raft/timeline/browser/live.mjs target/debug/raftd $(WITHIN) $(PICTURE)

figures: #: run the benchmarks (ten minutes; needs valgrind; CLEAN=yes: also time builds)
	@cargo run --release -p labbench -- figures $(if $(CLEAN),--clean)

book: ## build the lab book: target/book/index.html (needs mdBook: cargo install mdbook --locked)
	$(GRADE) book
	cargo run -p scenarios -- pages target/book/runs
	$(BOOK) pages
	$(BOOK) quotes
	$(BOOK) rows
	$(BOOK) links
	$(BOOK) markdown

book-test: #: run the commands in the book, and compare their output (some minutes): make book-test PAGE=README
	$(BOOK) run $(PAGE)

scenarios: #: draw the runs in the book's figures
	cargo run -p scenarios -- draw

experiments: #: repeat the book's experiments: Figure 16 of the paper, batches, recovery, growth
	for experiment in figure16 batches recovery growth; do cargo run --release -p labbench -- $$experiment || exit; done
	$(BOOK) rows --write

passes: #: update the output of passing tests in the book
	for part in $(patsubst book/figures/pass-%.txt,%,$(wildcard book/figures/pass-*.txt)); do \
	    cargo test -q $$part 2>&1 > /dev/null | grep '^Test (' > book/figures/pass-$$part.txt; \
	done
	$(BOOK) rows --write

pictures: #: update the pictures of timelines in the book and the README (needs node and Chromium)
	cd harness/raft/timeline/browser && npm install --no-audit --no-fund --silent
	cargo build -q -p timeline
	mkdir -p target/pictures
	for page in figure-8 old-entry vote-lost-in-a-crash stale-read; do \
	    target/debug/timeline harness/raft/timeline/browser/runs/$$page.json --html target/pictures/$$page.html; \
	done
	node harness/raft/timeline/browser/pictures.mjs target/pictures book/figures/reading

ci: #: run everything that must pass before a change lands
	.ci/run

.PHONY: 3A $(shell sed -nE 's/^([a-z][a-z0-9-]*):.*/\1/p' $(firstword $(MAKEFILE_LIST)))
