# make quickstart: a small city and its first drill · make demo: the full Quanzhou · make test: what CI runs · make check: lint, types and unit tests
TOPOLOGY := topology/quanzhou.yaml
QUICKSTART := quickstart
BIN := .venv/bin

# Container images often disable bytecode caching, which delays the start of every test worker by 6 s.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: quickstart demo clouds bundle test extended check tools lint types unit stock site guest lab city year bench rto failover stability scaling soak deaths docs clean install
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

test: check
	$(BIN)/pytest -q -n 3 --dist loadfile -m "slow and not (lab or bench or city or pulumi_cli or extended)" </dev/null
	$(BIN)/pytest --durations=12 -m "(lab or pulumi_cli) and not (bench or city or lab_internals or extended)" </dev/null

extended: tools
	$(BIN)/pytest --durations=12 -m "extended and not (bench or city)" </dev/null

check: tools
	@$(MAKE) -s -j2 -O lint types unit

install:
	@./install.sh </dev/null

tools: install
	@tests/tools.sh </dev/null

lint:
	$(BIN)/ruff check -q
	$(BIN)/ruff format -q --check

types:
	$(BIN)/mypy

unit:
	$(BIN)/pytest -q -n auto --dist loadfile -m "not (lab or slow or stock or pulumi_cli)" </dev/null

# An unmodified OpenStack from Debian's packages. It keeps running until `python -m lab.stock down`.
stock:
	@$(MAKE) --no-print-directory -j2 site guest
	$(BIN)/pytest -q -s -m stock tests/stock </dev/null

site: install
	$(BIN)/python -m lab.stock up </dev/null

guest: install
	$(BIN)/python -m lab.stock image </dev/null

lab: install
	$(BIN)/pytest -q -m "lab_internals and not city" </dev/null

city: install
	$(BIN)/pytest -q -s -m "city and not (bench or year)" </dev/null

year: install
	$(BIN)/pytest -q -s -m year </dev/null

bench: install
	$(BIN)/pytest -q -s -m "not city" tests/bench </dev/null
	$(BIN)/pytest -q -s -m bench tests/playbooks/host/flows tests/playbooks/host/object_store </dev/null
	$(BIN)/pytest -q -s -m bench tests/lab --ignore tests/lab/test_controller_death.py </dev/null

rto: install
	$(BIN)/pytest -q -s tests/bench/test_failover.py </dev/null

# These start a lab of their own, or use a running one: make failover ON=topology/quanzhou.yaml ARGS="-n 4"
UNDER_LOAD = $(BIN)/python -u -m tests.soak $@ $(if $(ON),--topology $(ON)) $(if $(SCALE),--scale $(SCALE))

failover stability scaling: tools
	$(UNDER_LOAD) $(ARGS) </dev/null

soak: tools
	$(UNDER_LOAD) $(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(ARGS) </dev/null

deaths: install
	$(BIN)/pytest -q -s tests/lab/test_controller_death.py </dev/null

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
