# Unless a target says more, it needs Python 3.14 or later, make and git; no Docker, no Java, no database server.
# PYTHON=python3.15 make ... chooses another interpreter for a new .venv.

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
# .python-version names the newest Python for which every library has a wheel.
PYTHON ?= $(or $(shell command -v python$$(cat .python-version)),python3)
# Many container images set this, and every process would compile Garant again.
unexport PYTHONDONTWRITEBYTECODE
UV := 0.14.1
VENV ?= .venv
BIN := $(VENV)/bin
# Stamps: what `make up` runs is installed; the tools for tests and checks are, too.
RUNNABLE := $(VENV)/.runnable
STAMP := $(VENV)/.installed
PLATFORM := tests/deploy/chart tests/deploy/observability tests/services/probe/prometheus tests/system/connectors
# These install into the Kubernetes of KUBECONFIG, so they run only when they are asked for.
CLUSTER := tests/deploy/images tests/deploy/cluster
CLUSTER_TESTS ?= $(CLUSTER)
INSTALLED := tests/system/installed
ALSO_LEFT_OUT := That target also tests the chart, the connectors and the installed wheel. On a cluster: make test-cluster
TESTS ?= tests $(addprefix --ignore=,$(CLUSTER) tests/deploy/compose $(WITHOUT))
SUITE ?= all
test test-scenarios test-postfix: WITHOUT += $(PLATFORM) $(INSTALLED)
# What asks most of Kafka and PostgreSQL themselves.
CONTAINER_TESTS ?= tests/shared/kafka/test_kafka.py tests/shared/database/test_database.py tests/shared/database/test_leader_election.py \
  tests/services/sla/test_service.py tests/services/billing/test_service.py tests/services/billing/test_other_producers.py
THOROUGH_TESTS = $(shell grep -rl --include 'test_*.py' tests.kit.effort tests) \
  tests/cli/local/test_demo_history.py tests/system/faults/test_faults.py
# Tests wait for processes, so it takes more workers than cores.
WORKERS ?= 4
test test-scenarios: WORKERS = 3
test-postfix test-containers test-platform: WORKERS = 2

.PHONY: help
help: ## Say what can be made
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: install
install: $(STAMP) ## Set up .venv as the lock file says (nothing to do when it is up to date)

SYNC := VIRTUAL_ENV= UV_PROJECT_ENVIRONMENT=$(VENV) UV_PYTHON_DOWNLOADS=never $(BIN)/uv sync --frozen --compile-bytecode \
  --python $(BIN)/python

$(STAMP): $(RUNNABLE)
	@echo "installing the tools for tests and checks"
	@$(SYNC)
	@touch $@

ADVISE_PYTHON = printf '%s\n' \
  "With uv (https://docs.astral.sh/uv/), get it like this: uv python install 3.14" \
  "Name a Python that make does not find like this: make PYTHON=/path/to/python3.14 $(MAKECMDGOALS)" >&2
IS_RECENT := -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null
# An environment with an older Python is replaced.
HAS_VENV = { test -x $(BIN)/pip && $(BIN)/python $(IS_RECENT); }

# --inexact keeps uv itself, and the tools if they are there.
$(RUNNABLE): uv.lock pyproject.toml
	@$(HAS_VENV) || $(PYTHON) $(IS_RECENT) || { \
	  echo "Garant needs Python 3.14 or later; '$(PYTHON)' is $$($(PYTHON) --version 2>&1 || true)." >&2; \
	  $(ADVISE_PYTHON); exit 1; }
	@$(HAS_VENV) || $(PYTHON) -m venv --clear $(VENV) || { rm -rf $(VENV); \
	  echo "'$(PYTHON) -m venv' does not work here. Debian and Ubuntu have it in a package such as python3-venv." >&2; \
	  $(ADVISE_PYTHON); exit 1; }
	@$(BIN)/uv --version 2>/dev/null | grep -qF 'uv $(UV) ' || $(BIN)/pip install --disable-pip-version-check \
	  --progress-bar on 'uv==$(UV)' || { echo "uv could not be had: is the package index reachable?" >&2; exit 1; }
	@echo "installing what uv.lock pins"
	@$(SYNC) --no-dev --inexact
	@touch $@

.PHONY: up
up: $(RUNNABLE) ## Run everything here, until Ctrl-C; EMPTY=1 without the demonstration
	@$(BIN)/garant up $(if $(filter-out 0 no off false,$(EMPTY)),--empty)

ON_DATE = $(if $(TEST_DATE),$(BIN)/python -m tests.kit.shifted_clock $(TEST_DATE))
# Downloads come first, because on that date the server's certificate may have expired.
FETCH_JARS = for lock in deploy/*/jars.lock $$(find tests -name '*.lock'); do $(BIN)/python -m cli.local.jars $$lock || exit; done

.PHONY: test
test: $(STAMP) ## Run the quick tests, or all those in TESTS=tests/services/sla; WORKERS=1 one after another; TEST_DATE=2028-02-29
	@$(if $(TEST_DATE),$(FETCH_JARS))
	@GARANT_TEST_MAIL=$${GARANT_TEST_MAIL:-greenmail} $(ON_DATE) $(BIN)/pytest -n $(WORKERS) --dist loadfile \
	  $(if $(filter file,$(origin TESTS)),--suite quick) $(TESTS)
	@$(if $(filter file,$(origin TESTS)),echo "$(ALSO_LEFT_OUT)")

.PHONY: test-all
test-all: $(STAMP) ## Run every test that this machine can, and name the others; SUITE=rest without the quick ones
	@$(BIN)/pytest -n $(WORKERS) --dist loadfile --suite $(SUITE) $(TESTS)
	@echo "The images and the chart were not tested on a cluster: make test-cluster"

.PHONY: test-scenarios
test-scenarios: $(STAMP) ## Take whole installations through faults, upgrades, a move-in and the demonstration
	$(BIN)/pytest -n $(WORKERS) --dist loadfile -m scenario $(TESTS)

.PHONY: test-thorough
test-thorough: $(STAMP) ## Run the tests that take their number of random cases from tests/kit/effort.py, with four times as many
	GARANT_TEST_THOROUGH=1 $(BIN)/pytest -n $(WORKERS) --dist loadfile $(THOROUGH_TESTS)

.PHONY: test-postfix
test-postfix: $(STAMP) ## Run the tests that use a mail server with Postfix and Dovecot (needs both, and root)
	GARANT_TEST_MAIL=postfix $(BIN)/pytest -n $(WORKERS) --dist loadfile -m mail $(TESTS)

.PHONY: test-containers
test-containers: $(STAMP) ## Build images of Kafka and PostgreSQL, and test with those (needs Docker)
	$(BIN)/python deploy/images/build.py --only garant-trial
	docker build --target kafka --tag localhost/garant-test-kafka:dev tests/deploy/images/servers
	docker build --target postgres --tag localhost/garant-test-postgres:dev tests/deploy/images/servers
	env -u GARANT_KAFKA_BOOTSTRAP -u GARANT_TEST_POSTGRES GARANT_TEST_KAFKA_IMAGE=localhost/garant-test-kafka:dev \
	  GARANT_TEST_POSTGRES_IMAGE=localhost/garant-test-postgres:dev \
	  $(BIN)/pytest -n $(WORKERS) --dist loadfile $(CONTAINER_TESTS)

.PHONY: test-compose
test-compose: $(STAMP) ## Follow the guide for Docker Compose (needs Docker and Compose)
	$(BIN)/pytest tests/deploy/compose

.PHONY: test-installed
test-installed: $(STAMP) ## Install garant and garant-client from wheels and git URLs into clean environments, and run them (needs the package index)
	$(BIN)/pytest $(INSTALLED)

.PHONY: test-platform
test-platform: $(STAMP) ## Test chart, alerts, dashboards, Prometheus locations and connectors (needs the programs that CONTRIBUTING.md names)
	$(BIN)/pytest -n $(WORKERS) --dist loadfile $(PLATFORM)
	GARANT_TEST_STRIPE=http $(BIN)/pytest -n $(WORKERS) --dist loadfile tests/services/billing/stripe_sync

.PHONY: test-cluster
test-cluster: $(STAMP) ## Test images and chart with Docker and the Kubernetes of KUBECONFIG (docs/operations/prove-it.md)
	GARANT_TEST_CLUSTER=1 $(BIN)/pytest -s $(CLUSTER_TESTS)

.PHONY: faults
faults: $(STAMP) ## Break everything again and again, and check what is left (an hour or two); FAULTS='--seed 2'
	GARANT_FAULTS_LONG=1 $(BIN)/python -m tests.system.faults $(FAULTS)

.PHONY: check
check: $(STAMP) ## Check format, lint, types, import rules, texts, documents, and that tests cover the promises
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy
	$(BIN)/python -m tests.repository.template_types
	$(BIN)/pytest $(addprefix tests/repository/,test_import_rules.py test_test_folders.py test_library_internals.py \
	  test_dependencies.py test_texts.py docs) tests/system/upgrade/test_surface.py tests/system/upgrade/test_migrations.py \
	  tests/garant/client/test_endpoints.py
	$(BIN)/pytest tests/services/sla/projections -m 'not hypothesis' --cov=services/sla/projections \
	  --cov-report=term-missing:skip-covered --cov-fail-under=100
	$(BIN)/garant platform asyncapi --check

# Without --strict, a package that the index does not answer for would pass.
.PHONY: audit
audit: $(RUNNABLE) ## Look up known vulnerabilities of the packages in uv.lock (needs PyPI)
	$(BIN)/uv export --quiet --frozen --all-extras --all-groups --no-emit-project --output-file $(VENV)/locked.txt
	$(BIN)/uv tool run --python $(BIN)/python pip-audit==2.10.1 --strict --disable-pip --requirement $(VENV)/locked.txt

# If the environment had one of these names, make would expand it for every target.
unexport VERSION BUILD BASE WHEELS
VERSION = $(patsubst v%,%,$(or $(TAG),$(error Name the release, as in TAG=v1.2.3)))
# GitHub allows capitals in a repository's name, and registries do not.
REGISTRY ?= ghcr.io/$(shell echo '$(or $(GITHUB_REPOSITORY),$(error Set REGISTRY or GITHUB_REPOSITORY))' | tr A-Z a-z)
BUILD = $(BIN)/python deploy/images/build.py --tag $(VERSION) --registry $(REGISTRY)
BASE = $(or $(PYTHON_IMAGE),$(shell sed -n 's/^BASE = "\(.*\)"/\1/p' deploy/images/build.py))
WHEELS = dist/garant-$(VERSION)-py3-none-any.whl dist/garant_client-$(VERSION)-py3-none-any.whl

.PHONY: dist
dist: $(RUNNABLE) ## Put both wheels and the chart into dist/; TAG=v1.2.3 REGISTRY=registry.example (needs Helm)
	$(BUILD) --chart dist
	$(BIN)/uv build --wheel --out-dir dist .
	$(BIN)/uv build --wheel --out-dir dist deploy/client

# The chart has the name of an image, so it goes below charts/. Its version is SemVer: 1.2.3.dev0 is 1.2.3-dev.0.
.PHONY: push
push: dist ## Also build the images, and push them and the chart to REGISTRY (needs Docker)
	docker pull $(BASE)
	$(BUILD) --release --only garant --only garant-trial \
	  --base "$$(docker image inspect --format '{{index .RepoDigests 0}}' $(BASE))"
	docker push $(REGISTRY)/garant:$(VERSION)
	docker push $(REGISTRY)/garant-trial:$(VERSION)
	helm push dist/garant-$(subst .dev,-dev.,$(VERSION)).tgz oci://$(REGISTRY)/charts

.PHONY: ghcr-login
ghcr-login:
	echo "$$GH_TOKEN" | docker login ghcr.io --username "$$GITHUB_ACTOR" --password-stdin
	echo "$$GH_TOKEN" | helm registry login ghcr.io --username "$$GITHUB_ACTOR" --password-stdin

# The release exists already if its tag was made on GitHub's page for releases.
.PHONY: release
release: push ## Also attach the wheels to the tag's release on GitHub (needs gh)
	if gh release view $(TAG) > /dev/null 2>&1; then gh release upload $(TAG) $(WHEELS) --clobber; else \
	  gh release create $(TAG) --verify-tag --notes "CHANGELOG.md has the changes, and docs/operations/upgrade-steps.md the upgrade steps." $(WHEELS); fi

.PHONY: format
format: $(STAMP) ## Bring the sources into the checked format
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

.PHONY: bench
bench: $(STAMP) ## Measure
	$(BIN)/python -m bench
