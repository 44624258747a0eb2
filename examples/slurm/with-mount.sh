#!/usr/bin/env bash
# with-mount.sh COMMAND... : runs the command of one Slurm task in $CURVEFS_DIR, a directory in the administrator's mount.
# Without that variable, it mounts $CURVEFS_SOURCE for the task, and runs the command in the root of that mount.
set -eu
if [ -n "${CURVEFS_DIR:-}" ]; then
  # On a node without the mount, checkpoints could go to the local disk.
  if ! findmnt --types fuse.curvefs --target "$CURVEFS_DIR" > /dev/null; then
    echo "$CURVEFS_DIR is not in a CurveFS mount on $HOSTNAME: check the path, or ask the administrator to mount it" >&2
    exit 74
  fi
  exec env -C "$CURVEFS_DIR" "$@"
fi

# By default the cache and the log are in the home directory, which most clusters share between nodes.
scratch=$(mktemp -d "${TMPDIR:-/tmp}/curvefs-$SLURM_JOB_ID-XXXXXX")
mkdir "$scratch/mnt"
# Without exec, this shell would receive Slurm's signal and die.
exec curvefs mount "${CURVEFS_SOURCE:?set it to HOST:PORT/FSNAME, or CURVEFS_DIR to a directory in a mount}" "$scratch/mnt" \
  -o "cache_size=0,cache_dir=$scratch/cache,log_file=$scratch/mount.log${CURVEFS_OPTIONS:+,$CURVEFS_OPTIONS}" \
  -- env -C "$scratch/mnt" "$@"
