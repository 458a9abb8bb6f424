#!/usr/bin/env bash
# Test the working tree with CPython for Windows, under Wine. `make windows` runs this.
# With arguments, run that Python instead:  bash tests/windows/wine.sh -m pytest tests/sim
set -euo pipefail

version=3.15
root=$(cd "$(dirname "$0")/../.." && pwd)
linux=$root/.venv/bin/python
home=$root/.cache/windows
project=$home/project

stop() { echo "windows: $1" >&2; exit 2; }
command -v wine >/dev/null || stop "wine is missing: install the packages wine and wine64"
command -v micromamba >/dev/null || stop "micromamba is missing: it gets Python for Windows from conda-forge"
[ -x "$linux" ] || stop ".venv is missing: run make windows"

export WINEPREFIX=$home/wine WINEDEBUG=-all MAMBA_ROOT_PREFIX=$home/conda
# NumPy needs functions that the C library of Wine 8 lacks. Wine must not fetch Mono or Gecko.
export WINEDLLOVERRIDES="ucrtbase=n,b;mscoree=;mshtml=;winemenubuilder.exe=;winedbg.exe="
unset DISPLAY WAYLAND_DISPLAY PYTHONPATH PYTHONHOME PYTHONDONTWRITEBYTECODE PYTHONUTF8 PYTHONIOENCODING

# Python cannot start under Wine unless its standard streams are pipes.
in_wine() { : | wine "$@" 2>&1 | cat; }
pip_of_linux() { "$linux" -m pip --quiet --quiet --disable-pip-version-check "$@" -c "$root/constraints.txt"; }

copy_working_tree() {
  mkdir -p "$project"
  # Compiled files stay, as Wine is slow to make them. An empty .egg-info would hide the plugins.
  find "$project" -name .venv -prune -o -name __pycache__ -prune -o -type f -exec rm {} +
  rm -rf "$project"/*.egg-info
  git -C "$root" ls-files -z --cached --others --exclude-standard |
    tar -C "$root" --null --files-from - --ignore-failed-read --warning=no-failed-read -cf - |
    tar -C "$project" -xf -
}

requirements() {
  "$linux" - "$root/pyproject.toml" <<'PYTHON'
import sys, tomllib

with open(sys.argv[1], "rb") as file:
    settings = tomllib.load(file)
project = settings["project"]
extras = project["optional-dependencies"]
groups = settings["build-system"]["requires"], project["dependencies"], extras["testing"], extras["sweep"]
print(*(one for group in groups for one in group), sep="\n")
PYTHON
}

install() {
  echo "setup: installing Python $version for Windows, and the packages; this takes a few minutes"
  rm -rf "$home/python" "$home/wheels" "$project/.venv"
  CONDA_OVERRIDE_WIN=10 micromamba create --quiet --yes --platform win-64 --prefix "$home/python" \
    --override-channels --channel conda-forge "python=$version"
  # `platform` and `shutil` would call functions that Wine 8 lacks. Both can do without them.
  rm "$home/python/DLLs/_wmi.pyd"
  sed -i 's/hasattr(_winapi, "CopyFile2")/False/' "$home/python/Lib/shutil.py"
  in_wine winecfg -v win10 >/dev/null
  # pip leaves out what packages need only on Windows: colorama and tzdata.
  pip_of_linux download --dest "$home/wheels" --platform win_amd64 --python-version "$version" \
    --only-binary :all: --requirement <(requirements) colorama tzdata
  pip_of_linux wheel --wheel-dir "$home/wheels" --no-deps pysyncobj
  # As people without `make` do it, but with the files from above: Wine gets nothing from the network.
  (
    unset "${!PIP_@}"
    export PIP_NO_INDEX=1 PIP_FIND_LINKS='..\wheels' PIP_QUIET=1 PIP_COMPILE=0
    in_wine cmd /c '..\python\python -m venv .venv'
    in_wine cmd /c '.venv\Scripts\python -m pip install -e .[testing,sweep] pysyncobj'
  )
}

copy_working_tree
cd "$project"
wanted=$(echo "$version $root" | cat - pyproject.toml constraints.txt | cksum)
if [ "$(cat "$home/made.stamp" 2>/dev/null)" != "$wanted" ]; then
  rm -f "$home/made.stamp"
  install
  echo "$wanted" >"$home/made.stamp"
fi

if [ $# -eq 0 ]; then
  echo "windows: runs on Linux, to compare with"
  PYTHONPATH=tests "$linux" -m windows.linux_results
  echo "windows: pytest, under Wine"
  set -- -m pytest -q -p no:cacheprovider tests/windows
fi
in_wine .venv/Scripts/python.exe "$@"
