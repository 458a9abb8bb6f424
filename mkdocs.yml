# `make docs` builds the site. Reading it needs nothing from other hosts.
site_name: paxos_des
docs_dir: docs
site_dir: .cache/site
use_directory_urls: false # pages open from a folder, without a web server
strict: true
validation: { anchors: warn } # with `strict`, an error
hooks: [docs/run_pages.py, docs/website.py]
extra_css: [runs.css]
exclude_docs: |
  *.py
  __pycache__

theme:
  name: mkdocs # comes with MkDocs; has its fonts and scripts with it
  navigation_depth: 3
  color_mode: auto
  highlightjs: false # would be loaded from another host

not_in_nav: |
  /experiments/
  /notebooks/

nav:
  - Start:
      - Overview: index.md
      - Test your own protocol: own-protocols.md
      - Write a protocol in SimPy: simpy.md
      - Concepts and glossary: concepts.md
      - Verdicts and exit codes: verdicts.md
      - Paxos in ten minutes: paxos-in-ten-minutes.md
  - Guides:
      - Check linearizability and liveness: nodes.md
      - Scenarios and fault injection: scenarios-and-faults.md
      - Test a library: libraries.md
      - Modify Paxos: variants.md
      - Fuzzing: fuzzing.md
      - Write an adversary: adversary.md
      - Model checking: explore.md
      - Property-based testing with Hypothesis: hypothesis.md
      - Replay and shrink counterexamples: replaying.md
      - Read a trace: traces.md
      - Check a client history: histories.md
      - Parameter sweeps: sweeps.md
      - Measured networks: measured-networks.md
  - Recipes: recipes.md
  - Examples:
      - Notebooks: notebooks/README.md
      - Experiments: experiments/README.md
      - Bug gallery: gallery.md
  - Reference:
      - Commands: reference/commands.md
      - Python API: reference/python.md
      - Node API: reference/nodes.md
      - Checks: reference/checks.md
      - Liveness: liveness.md
      - Warnings: reference/diagnostics.md
      - Scenarios: reference/scenarios.md
      - Scenario keys: reference/scenario-keys.md
      - Faults: reference/faults.md
      - Hosted libraries: reference/libraries.md
      - Multi-Paxos: reference/paxos.md
      - SimPy environments: reference/simpy.md
      - Fuzzing reference: reference/fuzzing.md
      - Hypothesis reference: reference/hypothesis.md
      - Explanations: reference/explanations.md
      - Replay and shrinking reference: reference/failures.md
      - Trace events: reference/trace-events.md
      - Client histories: reference/histories.md
      - Sweep reference: reference/sweeps.md
      - Measurement files: reference/measurements.md
  - About:
      - Limits and alternatives: limits.md
      - Performance: performance.md
      - What is stable: stability.md
      - File formats: formats.md
      - Files from earlier releases: reference/old-files.md
      - Architecture: architecture.md
      - Changelog: CHANGELOG.md
      - Contributing: CONTRIBUTING.md
