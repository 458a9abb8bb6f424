# The tools of .venv, as `make lint` runs them: one set of versions, in constraints.txt.
repos:
  - repo: local
    hooks:
      - id: ruff
        name: ruff check
        entry: .venv/bin/ruff check
        language: system
        types: [python]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --check
        language: system
        types: [python]
      - id: mypy
        name: mypy --strict
        entry: .venv/bin/mypy
        language: system
        types: [python]
        pass_filenames: false
      - id: lint-imports
        name: the layers
        entry: .venv/bin/lint-imports
        language: system
        types: [python]
        pass_filenames: false
      - id: lint-runtime-imports
        name: no import cycles
        entry: .venv/bin/lint-imports runtime-imports.toml
        language: system
        types: [python]
        pass_filenames: false
