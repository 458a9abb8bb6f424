# Everything happens in .venv. A stamp there says what is installed, and for which requirements;
# the package is installed in place, so that a change of its sources needs no new install.

PYTHON ?= python3
BIN := .venv/bin
NEEDS := pyproject.toml constraints.txt
AXE := .cache/axe-core/4.14.1.stamp

.DEFAULT_GOAL := help
.PHONY: help demo test suite lint slow platforms deep fixes browser picture sweeps notebook notebook-outputs reference docs nightly bench fuzz-parsers compare clean

help:  ## list these targets
	@sed -n 's/^\([a-z-]*\):.*  ## /  make \1\t/p' Makefile

demo: .venv/core.stamp  ## install the package in .venv and run a first simulation
	@echo "demo: running the 2009 scenario"
	@$(BIN)/paxos-des run 2009
	@echo
	@echo "To run it yourself:"
	@echo "  source $(BIN)/activate"
	@echo "  paxos-des run 2009 --seed 7"

test: .venv/dev.stamp  ## run the linters, the type checker and the tests
	@$(MAKE) --no-print-directory --jobs 2 lint suite

suite: .venv/dev.stamp
	@echo "test: pytest, on two cores"
	@env -u PYTHONDONTWRITEBYTECODE $(BIN)/python -m pytest -q -n 2 --dist worksteal

lint: .venv/dev.stamp  ## run the linters and the type checker
	@echo "lint: ruff check"
	@$(BIN)/ruff check
	@echo "lint: ruff format --check"
	@$(BIN)/ruff format --check
	@echo "lint: mypy --strict"
	@$(BIN)/mypy
	@echo "lint: the layers"
	@$(BIN)/lint-imports
	@$(BIN)/lint-imports --config runtime-imports.toml

slow: .venv/slow.stamp  ## run the slow tests: documentation, notebooks, Dask, SimPy
	@echo "slow: pytest, on two cores"
	@$(BIN)/python -m pytest -q -m 'slow or (lengthy and not deep)' -n 2

platforms: .cache/lowest/made.stamp  ## run the tests with the lowest versions, and under spawn
	@echo "platforms: pytest, with the lowest versions and the start method of macOS and Windows"
	@env -u PYTHONDONTWRITEBYTECODE START_METHOD=spawn .cache/lowest/bin/python -m pytest -q -n 2 \
	  -m 'not slow and not deep and not browser'

deep: .venv/slow.stamp  ## run the tests that take minutes each
	@echo "deep: pytest -m deep, on two cores"
	@$(BIN)/python -m pytest -q -m deep -n 2

fixes: .venv/dev.stamp  ## find each known bug, shrink it, and replay it with the bug fixed
	@echo "fixes: pytest, on two cores"
	@$(BIN)/python -m pytest -q -m '' -n 2 tests/search/test_fixes.py

browser: .venv/browser.stamp $(AXE)  ## test the run pages in Chromium, which has to be installed
	@echo "browser: pytest -m browser, on two cores"
	@$(BIN)/python -m pytest -q -m browser -n 2 --ignore tests/browser/test_budgets.py tests/browser
	@echo "browser: how large and how fast the pages are"
	@$(BIN)/python -m pytest -q -m browser tests/browser/test_budgets.py

picture: .venv/browser.stamp  ## take the picture for the README again, in Chromium
	@PYTHONPATH=. $(BIN)/python docs/take_picture.py

sweeps: .venv/sweeps.stamp  ## install the packages for sweeps and figures
	@echo "sweeps: now run $(BIN)/paxos-des sweep --vary acceptors=3,5,7 --vary failed_acceptors=0:5 --out failures --plot"

docs: .venv/docs.stamp  ## build the documentation as a website
	@$(BIN)/mkdocs build --quiet
	@echo "docs: open .cache/site/index.html (for its search: $(BIN)/mkdocs serve)"

reference: .venv/docs.stamp  ## write the pages in docs/ that are made from the code
	@$(BIN)/python -m docs.generate

notebook-outputs: .venv/notebooks.stamp  ## run all notebooks and renew their saved outputs
	@$(BIN)/python -m docs.notebook_outputs $(ARGS)

notebook: .venv/notebooks.stamp  ## run all notebooks and save them as HTML
	@mkdir -p .cache/notebooks
	@$(BIN)/jupyter nbconvert --log-level WARN --to html --execute \
	  --output-dir .cache/notebooks notebooks/*.ipynb
	@echo "notebook: open .cache/notebooks/a-first-tour.html"

nightly: .venv/core.stamp  ## try millions of schedules, for hours; continues where it was stopped
	@$(BIN)/paxos-des fuzz duel --seeds 0:2000000 --jobs 2 --out .cache/nightly/duel
	@$(BIN)/paxos-des fuzz lossy --seeds 0:200000 --strategy random-delays --jobs 2 --out .cache/nightly/lossy

bench: .venv/bench.stamp  ## measure what users wait for, beside plain SimPy and musil
	@env -u PYTHONDONTWRITEBYTECODE $(BIN)/python -m experiments.bench.run

fuzz-parsers: .venv/core.stamp  ## give damaged files to each parser, for CPU_SECONDS=60 each
	@$(BIN)/python -m tests.parser_fuzzing --cpu-seconds $(or $(CPU_SECONDS),60) $(ARGS)

compare: .venv/core.stamp  ## compare the results with those of an earlier commit
	@$(BIN)/python -m tests.reference.compare $(ARGS)

clean:  ## remove .venv and all caches
	@echo "clean: removing .venv and caches"
	@rm -rf .venv .cache .mypy_cache .pytest_cache .ruff_cache .import_linter_cache .hypothesis
	@rm -rf build dist *.egg-info
	@find paxos_des tests -name __pycache__ -type d -prune -exec rm -rf {} +

.venv/made.stamp:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || { \
	  echo "setup: found $$($(PYTHON) --version 2>&1); Python 3.11 or newer is needed: set PYTHON=…"; \
	  exit 1; }
	@echo "setup: creating .venv"
	@$(PYTHON) -m venv .venv
	@touch $@

.venv/core.stamp: .venv/made.stamp $(NEEDS)
	@echo "setup: installing the package"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e .
	@touch $@

.venv/dev.stamp: .venv/made.stamp $(NEEDS)
	@echo "setup: installing the package and the development tools"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[dev]'
	@touch $@ .venv/core.stamp .venv/sweeps.stamp

.venv/slow.stamp: .venv/dev.stamp
	@echo "setup: installing the packages for slow tests"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[dev,slow]'
	@# raftos pins a cryptography that no longer builds, and runs without it.
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt --no-deps raftos
	@# From version 24.1 on, pip refuses the metadata of pyraftlog.
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --upgrade --target .cache/old-pip 'pip<24.1'
	@PYTHONPATH=.cache/old-pip $(BIN)/python -m pip install --quiet --disable-pip-version-check \
	  -c constraints.txt pyraftlog
	@touch $@

.venv/browser.stamp: .venv/dev.stamp
	@echo "setup: installing the packages for browser tests"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[dev,browser]'
	@touch $@

.cache/lowest/made.stamp: pyproject.toml
	@echo "setup: installing the lowest versions that pyproject.toml allows"
	@$(PYTHON) -m venv $(@D)
	@$(PYTHON) tests/lowest_versions.py > $(@D)/constraints.txt
	@$(@D)/bin/python -m pip install --quiet --disable-pip-version-check \
	  -c $(@D)/constraints.txt -e '.[dev]'
	@touch $@

.venv/bench.stamp: .venv/sweeps.stamp
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[bench]'
	@touch $@

$(AXE):
	@echo "setup: installing axe-core, which finds pages that not everybody can use"
	@npm install --silent --no-audit --no-fund --prefix .cache/axe-core axe-core@$(basename $(notdir $@))
	@touch $@

.venv/sweeps.stamp: .venv/made.stamp $(NEEDS)
	@echo "setup: installing the packages for sweeps and figures"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[sweep]'
	@touch $@ .venv/core.stamp

.venv/notebooks.stamp: .venv/made.stamp $(NEEDS)
	@echo "setup: installing the packages for notebooks"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt \
	  -e '.[notebooks,sweep,testing]'
	@touch $@ .venv/core.stamp

.venv/docs.stamp: .venv/made.stamp $(NEEDS)
	@echo "setup: installing the packages for the documentation"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check -c constraints.txt -e '.[docs,sweep]'
	@touch $@ .venv/core.stamp
