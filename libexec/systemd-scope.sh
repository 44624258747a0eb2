# shellcheck shell=bash
# Sourced by mount.curvefs. systemd regards a mount unit as stopped once umount has returned, or has failed because the mount
# is busy, and would then stop the network while the mount's process still uploads. That process therefore gets a scope unit
# of its own. At a shutdown, systemd sends it SIGTERM after the unmount, and waits for its exit.

# Whether systemd manages this process's system, which is not so in a chroot or in a container that only shares /run.
runs_under_systemd() {
  [ -d /run/systemd/system ] && [ /proc/1/root -ef / ]
}

# scope_launcher DIR : prints the command that runs the mount on DIR in a new scope. Fails if systemd refuses one.
scope_launcher() {
  local unit newer
  local command=(systemd-run --scope --quiet --collect --description=CurveFS --property=TimeoutStopSec=5min
    --property=After={network.target,network-online.target,curvefs-metaserver.service} --property=Before=remote-fs.target)
  # A mount unit without _netdev stops after the network, so this order would be a cycle.
  unit=$(systemd-escape --path --suffix=mount "$1")
  if [[ $(systemctl show --property=After -- "$unit") == *remote-fs-pre.target* ]]; then
    command+=("--property=Before=${unit//\\/\\\\}")
  fi
  # Where systemd knows these settings, its defaults would expand a $ in the mount's arguments, and would end the whole
  # mount when a worker is killed for lack of memory.
  for newer in '--property=OOMPolicy=continue --expand-environment=no' --property=OOMPolicy=continue ''; do
    # shellcheck disable=SC2086 # any number of words
    if "${command[@]}" $newer true; then
      echo "${command[*]} $newer --unit=curvefs-mount-$$-$RANDOM"
      return 0
    fi
  done
  return 1
} 2> /dev/null
