# docs/development.md describes the targets, and tests/suites.py assigns the tests to them.
TOPOLOGY := topology/quanzhou.yaml
QUICKSTART := quickstart
BIN := .venv/bin

# Container images often disable bytecode caching, which delays the start of every test worker by 6 s.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: quickstart demo clouds bundle test acceptance release release-status check tools lint types unit stock site guest year bench rto failover stability scaling soak docs clean install
.DEFAULT_GOAL := check

quickstart:
	@lab/require_namespaces.sh
	@./install.sh </dev/null
	@$(BIN)/python -m commands.lab.quickstart $(QUICKSTART) </dev/null

demo:
	@$(MAKE) --no-print-directory -j2 clouds bundle
	$(BIN)/govcloud deploy $(TOPOLOGY) --yes </dev/null

clouds: install
	$(BIN)/govcloud lab up $(TOPOLOGY) </dev/null

bundle: install
	$(BIN)/govcloud bundle $(TOPOLOGY) </dev/null

# Three workers fill two cores, because many tests wait for a server. More would upset those that depend on timing.
PARALLEL_PYTEST := $(BIN)/pytest -q -n 3 --dist loadfile

# mypy uses one core, so it runs while the tools are downloaded.
test: install
	@$(MAKE) -s -j2 -O -o install tools lint types
	$(PARALLEL_PYTEST) --suite=test </dev/null

acceptance: tools
	$(PARALLEL_PYTEST) --suite=slowest </dev/null
	$(BIN)/pytest --durations=12 --suite=labs </dev/null

# Some shells export GROUP as the user's Unix group. Only the command line may set it.
GROUP :=

release: tools
	exec $(BIN)/python -m tests.release $(GROUP) </dev/null

release-status: install
	@$(BIN)/python -m tests.release --status </dev/null

check: tools
	@$(MAKE) -s -j2 -O lint types unit

install:
	@./install.sh </dev/null

tools: install
	@tests/tools.sh </dev/null

lint:
	$(BIN)/ruff check -q
	$(BIN)/ruff format -q --check

# Hosts run Debian 12's Python, which has a smaller standard library.
types:
	$(BIN)/mypy
	$(BIN)/mypy --python-version 3.11 --cache-dir .mypy_cache/hosts -p playbooks.host

unit:
	$(BIN)/pytest -q -n auto --dist loadfile -m "not (lab or slow or stock or pulumi_cli)" </dev/null

# An unmodified OpenStack from Debian's packages. It keeps running until `python -m lab.stock down`.
stock:
	@$(MAKE) --no-print-directory -j2 site guest
	$(BIN)/pytest -q -s -m "stock and not bench" tests/stock </dev/null

site: install
	$(BIN)/python -m lab.stock up </dev/null

guest: install
	$(BIN)/python -m lab.stock image </dev/null

year: install
	$(BIN)/pytest -q -s -m year </dev/null

bench: install
	$(BIN)/pytest -q -s -m "not city" tests/bench </dev/null
	$(BIN)/pytest -q -s -m bench tests/operations tests/playbooks </dev/null
	$(BIN)/pytest -q -s -m bench tests/lab </dev/null
	$(BIN)/pytest -q -s -m bench tests/stock </dev/null

rto: install
	$(BIN)/pytest -q -s tests/bench/test_failover.py </dev/null

# These start a lab of their own, or use a running one: make failover ON=topology/quanzhou.yaml ARGS="-n 4"
UNDER_LOAD = $(BIN)/python -u -m tests.soak $@ $(if $(ON),--topology $(ON)) $(if $(SCALE),--scale $(SCALE))

failover stability scaling: tools
	$(UNDER_LOAD) $(ARGS) </dev/null

soak: tools
	$(UNDER_LOAD) $(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(ARGS) </dev/null

docs: install
	$(BIN)/python -m topology.formats.reference >docs/reference/topology-language.md
	$(BIN)/python -m tests.docs.pages
	$(BIN)/python -m tests.docs.drills
	$(BIN)/python -m tests.docs.alerts
	$(BIN)/python -m tests.docs.assess
	$(BIN)/python -m tests.docs.examples
	$(BIN)/python -m tests.health.preflight.page

clean:
	$(BIN)/govcloud lab down $(TOPOLOGY) </dev/null
	[ ! -e $(QUICKSTART)/quickstart.yaml ] || $(BIN)/govcloud lab down $(QUICKSTART)/quickstart.yaml </dev/null
