#!/usr/bin/env bash
# with-mount.sh COMMAND... : mounts $CURVEFS_SOURCE for one Slurm task, and runs the command in the root of the mount.
set -eu
# By default the cache and the log are in the home directory, which most clusters share between nodes.
scratch=$(mktemp -d "${TMPDIR:-/tmp}/curvefs-$SLURM_JOB_ID-XXXXXX")
mkdir "$scratch/mnt"
# Without exec, this shell would receive Slurm's signal and die.
exec curvefs mount "${CURVEFS_SOURCE:?set it to HOST:PORT/FSNAME}" "$scratch/mnt" \
  -o "cache_size=0,cache_dir=$scratch/cache,log_file=$scratch/mount.log${CURVEFS_OPTIONS:+,$CURVEFS_OPTIONS}" \
  -- env -C "$scratch/mnt" "$@"
