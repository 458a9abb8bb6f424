# `make docs` builds the site. Reading it needs nothing from other hosts.
site_name: paxos_des
docs_dir: docs
site_dir: .cache/site
use_directory_urls: false # pages open from a folder, without a web server
strict: true
validation: { anchors: warn } # with `strict`, an error
hooks: [docs/run_pages.py]
extra_css: [runs.css]
exclude_docs: |
  *.py
  __pycache__

theme:
  name: mkdocs # comes with MkDocs; has its fonts and scripts with it
  color_mode: auto
  highlightjs: false # would be loaded from another host

nav:
  - Start:
      - Overview: index.md
      - Getting started: getting-started.md
      - Concepts: concepts.md
      - Test your own protocol: own-protocols.md
      - Paxos in ten minutes: paxos-in-ten-minutes.md
  - Describe a system:
      - Scenarios and faults: scenarios-and-faults.md
      - Nodes: nodes.md
      - Test a library: libraries.md
      - The built-in Paxos: built-in-paxos.md
      - SimPy processes: simpy.md
  - Find failures:
      - Fuzz: fuzzing.md
      - Try every schedule: explore.md
      - Test with Hypothesis: hypothesis.md
      - Replay and shrink: replaying.md
      - Run pages and diagrams: run-pages.md
      - Traces: traces.md
      - Check a client history: histories.md
      - Gallery of bugs: gallery.md
  - Measure:
      - Sweeps and figures: sweeps.md
      - Load and batching: load.md
      - Measured networks: measured-networks.md
  - Look up:
      - Commands: reference/commands.md
      - Python API: reference/python.md
      - Scenario keys: reference/scenario-keys.md
      - Faults: reference/faults.md
      - Checks: reference/checks.md
      - Trace events: reference/trace-events.md
      - Metrics of sweeps: reference/metrics.md
      - Limits: limits.md
      - Formats and compatibility: formats.md
      - Version 0.1.0: version-0.1.md
      - Performance: performance.md
      - Architecture: architecture.md
