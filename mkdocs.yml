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
  - Start: index.md
  - Getting started: getting-started.md
  - Paxos in ten minutes: paxos-in-ten-minutes.md
  - Test your own protocol: own-protocols.md
  - Test a library: libraries.md
  - Endless loops, storms and output: runaway-protocols.md
  - Concepts: concepts.md
  - Scenarios and faults: scenarios-and-faults.md
  - Find and understand failures:
      - Run, check and read traces: traces.md
      - Check a trace with TLA+: tla.md
      - Check a client history: histories.md
      - Fuzz: fuzzing.md
      - Try every schedule: explore.md
      - Replay: replaying.md
      - Shrink: shrinking.md
      - Diagrams: diagrams.md
      - Run pages: run-pages.md
      - Built-in bugs: mutants.md
      - Gallery of bugs: gallery.md
  - Test and measure:
      - Test with Hypothesis: hypothesis.md
      - Sweeps and figures: sweeps.md
      - Your own SimPy processes: simpy.md
      - Load and batching: load.md
      - Ordered links: ordered-links.md
      - Measured networks: measured-networks.md
  - How it works:
      - Clients and their requests: clients.md
      - Crashes and recovery: recovery.md
      - Architecture: architecture.md
  - Reference:
      - Python API: reference/python.md
      - Commands: reference/commands.md
      - Formats and compatibility: formats.md
      - Version 0.1.0: version-0.1.md
      - Limits: limits.md
      - Performance: performance.md
      - Scenario keys: reference/scenario-keys.md
      - Faults: reference/faults.md
      - Checks: reference/checks.md
      - Fuzzing strategies: reference/strategies.md
      - Trace events: reference/trace-events.md
      - Metrics of sweeps: reference/metrics.md
