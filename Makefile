# Targets for development. `make help` lists the everyday ones, tests/harness/README.md the others.
# Packages are installed into .venv from hash-locked requirements. Only python3, make and git have to be present.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
PYTHON ?= python3
VENV ?= .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
RUNTIME_STAMP := $(VENV)/.runtime
WORKERS ?= 2
FUZZ_VENV ?= .venv-fuzz
MUTANTS_VENV ?= .venv-mutants
MODULES ?=
RUNS ?= 20000
SEEDS ?= 1000
FIRST ?= 0
# The fast tests: no processes, no long simulations, and not the tests of the test tools.
FAST := -m 'not slow' --ignore=tests/harness
DAYS ?= 365

# Without cached bytecode each start of evenkeel takes a second longer, and the tests start it hundreds of times.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: pictures help demo test thorough check fast lint types format schema golden docs simulate crashpoints soak planted clients leases oav bicep browser prometheus etcd wheel image bench bench-clients bench-scale daemon-proof torture lock clean fuzz mutants

help: ## list the everyday targets
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  make %-9s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo "Other targets: tests/harness/README.md"

$(RUNTIME_STAMP): requirements.lock pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15))' \
	  || { echo "evenkeel needs Python 3.15 or newer; try: make PYTHON=python3.15" >&2; exit 1; }
	@test -x $(BIN)/python || "$(PYTHON)" -m venv $(VENV)
	@echo "installing evenkeel's packages into $(VENV) ..."
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes -r requirements.lock
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation -e .
	@touch $@

$(STAMP): $(RUNTIME_STAMP) requirements-dev.lock
	@echo "installing development tools into $(VENV) ..."
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes -r requirements-dev.lock
	@touch $@

demo: $(RUNTIME_STAMP) ## create and scale fleets in a simulated region; needs no Azure account
	@$(BIN)/evenkeel demo

browser:
	@command -v chromium-headless-shell chromium chromium-browser >/dev/null \
	  || if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	       echo "installing chromium ..."; \
	       apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq --yes --no-install-recommends chromium-headless-shell >/dev/null; \
	     else echo "Chromium is not installed: the tests of the status page are skipped" >&2; fi

prometheus: $(RUNTIME_STAMP)
	@command -v promtool >/dev/null || test -x $(VENV)/prometheus/usr/bin/promtool \
	  || { command -v apt-get >/dev/null && cd $(VENV) && { test "$$(id -u)" != 0 || apt-get update -qq; } \
	       && apt-get download -qq prometheus && dpkg -x prometheus_*.deb prometheus && rm prometheus_*.deb; } \
	  || echo "Prometheus cannot be downloaded: the tests of alerts and panels are skipped" >&2

etcd: $(RUNTIME_STAMP)
	@command -v etcd >/dev/null || test -x $(VENV)/etcd/usr/bin/etcd \
	  || { command -v apt-get >/dev/null && cd $(VENV) && { test "$$(id -u)" != 0 || apt-get update -qq; } \
	       && apt-get download -qq etcd-server && dpkg -x etcd-server_*.deb etcd && rm etcd-server_*.deb; } \
	  || echo "etcd cannot be downloaded: the test of a quorum database is skipped" >&2

# Two extra workers, because tests with real processes mostly wait. Each worker costs up to half a minute of imports.
test: $(STAMP) browser prometheus etcd ## run the tests, with a sample of their seeds and variants
	@$(BIN)/python -m pytest -n $$(($(WORKERS) + 2)) --dist worksteal -q

thorough: $(STAMP) browser prometheus etcd ## run all tests with all cases, of which `make test` samples a part
	@EVENKEEL_THOROUGH=1 $(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -q

check: lint types fast ## check format, lint and types, and run the fast tests

lint: $(STAMP)
	@$(BIN)/ruff format --check --quiet . || { echo "run: make format" >&2; exit 1; }
	@$(BIN)/ruff check --quiet .

types: $(STAMP)
	@$(BIN)/mypy --no-error-summary

fast: $(STAMP)
	@$(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -q $(FAST)

format: $(STAMP) ## format the code and apply automatic lint fixes
	@$(BIN)/ruff format --quiet .
	@$(BIN)/ruff check --fix --quiet . || true

schema: $(STAMP)
	@$(BIN)/evenkeel schema > specs/fleet.schema.json

golden: $(STAMP) ## update golden files and generated pages; check the diff before you commit
	@EVENKEEL_UPDATE_GOLDEN=1 $(BIN)/python -m pytest -q -p no:xdist tests/harness/stories tests/cli tests/docs tests/harness/conformance tests/web/test_openapi.py

docs: $(STAMP) ## build the manual as a site with search, in site/; fails on a broken link
	@$(BIN)/mkdocs build

pictures: $(STAMP) browser
	@$(BIN)/python -m tests.harness.pictures docs/images

clients: $(RUNTIME_STAMP)
	@tests/harness/clients/az.sh
	@tests/clients/az.sh --page
	@if command -v npm >/dev/null; then tests/harness/clients/node.sh && tests/harness/clients/page.sh javascript; else echo "npm is not installed: the JavaScript SDK is skipped"; fi
	@tests/harness/clients/page.sh hcl
	@tests/harness/clients/terraform.sh

oav: $(STAMP)
	@tests/harness/clients/oav.sh

bicep:
	@for file in deploy/azure/*.bicep; do \
	  said=$$(bicep build --no-restore --stdout $$file 2>&1 >/dev/null) && test -z "$$said" || { echo "$$file: $$said" >&2; exit 1; }; \
	done

simulate: $(STAMP) ## run random simulations with faults: SEEDS=1000
	@$(BIN)/python -m tests.harness.simulation.run $(SEEDS) $(FIRST) --keep $(if $(AZURE),--azure) $(if $(LARGE),--large) $(if $(VARY),--vary) $(if $(BRIEF),--brief) $(if $(TALLY),--tally $(TALLY))

soak: $(STAMP)
	@$(BIN)/python -m tests.harness.simulation.soak --days $(DAYS)

planted: $(STAMP)
	@$(BIN)/python -m tests.harness.simulation.planted

crashpoints: $(STAMP)
	@$(BIN)/python -m tests.harness.crashpoints.run $(if $(PAIRS),--pairs) $(if $(PART),--part $(PART))

torture: $(STAMP)
	@EVENKEEL_TORTURE=300 $(BIN)/python -m pytest -q -s -p no:xdist --timeout 1800 tests/sources/test_constant_writes.py

leases: $(STAMP)
	@$(BIN)/python -m tests.engine.lease.long_stop

wheel: $(RUNTIME_STAMP) ## build the wheel in dist/, for pipx or uv
	@$(BIN)/python -m hatchling build --target wheel

image:
	@if command -v docker >/dev/null && docker info >/dev/null 2>&1; then docker build $(if $(BASE),--build-arg BASE=$(BASE)) -t evenkeel .; \
	else buildah bud --isolation chroot $(if $(BASE),--build-arg BASE=$(BASE)) -t evenkeel .; fi

bench: $(STAMP) ## compare Evenkeel with Terraform, az and the Azure SDKs, and measure CPU time (25 minutes)
	@$(BIN)/python -m benchmarks.run $(if $(WRITE),--write)

bench-clients: $(STAMP)
	@$(BIN)/python -m benchmarks.run --only clients $(if $(WRITE),--write)

bench-scale: $(STAMP)
	@$(BIN)/python -m benchmarks.scale $(if $(FLEETS),--fleets $(FLEETS)) $(if $(MEMBERS),--members $(MEMBERS)) $(if $(ONLY),--only $(ONLY)) $(if $(WRITE),--write)

daemon-proof: $(RUNTIME_STAMP)
	@for proof in kills soak; do $(BIN)/python -m benchmarks.daemon_proof $$proof; done

# atheris has wheels only for Linux on x86-64, so it is not in a lock file and has its own environment.
fuzz:
	@test -x $(FUZZ_VENV)/bin/python || { echo "installing evenkeel's packages and atheris into $(FUZZ_VENV) ..." \
	  && $(PYTHON) -m venv $(FUZZ_VENV) \
	  && $(FUZZ_VENV)/bin/python -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes -r requirements.lock \
	  && { $(FUZZ_VENV)/bin/python -m pip install --quiet --disable-pip-version-check --only-binary :all: 'atheris>=3,<4' \
	       || echo "atheris is not available for this machine: fuzzing without coverage guidance" >&2; }; }
	@$(FUZZ_VENV)/bin/python -m tests.harness.fuzz.run --runs $(RUNS)

mutants:
	@test -x $(MUTANTS_VENV)/bin/mutmut || { echo "installing evenkeel's packages, its tools and mutmut into $(MUTANTS_VENV) ..." \
	  && $(PYTHON) -m venv $(MUTANTS_VENV) \
	  && $(MUTANTS_VENV)/bin/python -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes \
	       -r requirements-dev.lock -r requirements-mutants.lock; }
	@PATH="$(abspath $(MUTANTS_VENV))/bin:$$PATH" python -m tests.harness.mutation.forking $(MODULES)
	@$(MUTANTS_VENV)/bin/python -m tests.harness.mutation.tally

lock:
	@uv pip compile --quiet --universal --generate-hashes --no-header --no-annotate --group build pyproject.toml -o requirements.lock
	@uv pip compile --quiet --universal --generate-hashes --no-header --no-annotate --group dev pyproject.toml -c requirements.lock -o requirements-dev.lock
	@uv pip compile --quiet --universal --generate-hashes --no-header --no-annotate --group mutants pyproject.toml -c requirements-dev.lock -o requirements-mutants.lock

clean: ## delete environments and generated files
	@rm -rf $(VENV) .venv-az .venv-terraform $(FUZZ_VENV) .fuzz $(MUTANTS_VENV) mutants tests/harness/clients/node/node_modules tests/harness/fakes/node/node_modules tests/harness/clients/oav/node_modules .mypy_cache .ruff_cache .pytest_cache .hypothesis .evenkeel dist site
