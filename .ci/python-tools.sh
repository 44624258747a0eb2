# shellcheck shell=bash
# Sourced, in the root of the checkout, by the scripts that need tools from PyPI. They define 'fail'.

# python_tools NAME REQUIREMENT... : installs the requirements once, and prints the path of their virtual environment.
python_tools() {
  local cache=${XDG_CACHE_HOME:-$HOME/.cache}/curvefs name=$1 venv
  shift
  python3 -c 'import ensurepip' 2> /dev/null || bin/install-packages test >&2 \
    || fail "cannot install python3-venv: install it manually"
  # Another Python, or another requirement, gets a new environment.
  venv=$cache/$name-$(echo "$(python3 -VV) $*" | sha256sum | cut -c -12)
  mkdir -p "$cache" || fail "cannot create $cache"
  {
    flock 9 # checkouts share the environment
    if [ ! -e "$venv/installed" ] || [ ! -x "$venv/bin/python" ]; then
      echo "Installing with pip: $*"
      python3 -m venv --clear "$venv" || fail "cannot create the Python environment $venv"
      "$venv/bin/pip" install --quiet --disable-pip-version-check --no-compile "$@" \
        || fail "pip failed: check that it can reach a package index, and that the packages support $(python3 -V)"
      touch "$venv/installed"
    fi
  } >&2 9> "$venv.lock"
  echo "$venv"
}
