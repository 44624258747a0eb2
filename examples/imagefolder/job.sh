#!/usr/bin/env bash
# A training job as a scheduler runs it on each host: warms its data set, then trains on it.
#   job.sh DATA_DIRECTORY [ARGUMENT OF train.py ...]
# The directory lies on a CurveFS mount. What could not be warmed is named, and the job does not begin.
set -eu
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# The command of the checkout or of the package that holds this example, or else the installed one.
PATH=$here/../../bin:$here/../../../../../bin:$PATH \
  curvefs warmup add "${1:?usage: job.sh DATA_DIRECTORY [ARGUMENT OF train.py ...]}"
# Of several Pythons, one that has PyTorch; without any, train.py reads with threads of its own.
python=python3
for candidate in python3 /usr/bin/python3; do
  if "$candidate" -c 'import importlib.util, sys; sys.exit(not importlib.util.find_spec("torch"))' 2> /dev/null; then
    python=$candidate
    break
  fi
done
exec "$python" "$here/train.py" "$@"
