# Sourced by trial: a host made of a directory and of namespaces. It has its own processes, mounts and network, and can
# change no setting of the kernel. Everything in it ends with its first process. Needs 'root' and 'kept'.

init='' outer='' cgroup=''

# fresh_root SUITE : a copy of what debootstrap makes, which is kept for the next trial.
fresh_root() {
  if [ ! -d "$kept/$1" ]; then
    rm -rf "${kept:?}/$1.new"
    unshare --mount --pid --fork debootstrap --variant=minbase "$1" "$kept/$1.new" ${MIRROR:+"$MIRROR"}
    mv "$kept/$1.new" "$kept/$1"
  fi
  cp -a "$kept/$1" "$root"
  cp --remove-destination /etc/resolv.conf "$root/etc/"
  echo '127.0.0.1 localhost trial' > "$root/etc/hosts"
  echo trial > "$root/etc/hostname"
  # It reaches its mirror as this machine does.
  apt-config dump | grep -E '^Acquire::(https?::Proxy|Check-)' > "$root/etc/apt/apt.conf.d/trial" || true
  echo force-unsafe-io > "$root/etc/dpkg/dpkg.cfg.d/trial"
}

# In the new namespaces: become_host ROOT PROGRAM...
become_host() {
  local device
  mount --bind "$1" "$1"
  cd "$1" || exit
  shift
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 run run
  mount -t tmpfs -o mode=755 dev dev
  for device in null zero full random urandom tty fuse; do
    cp -a "/dev/$device" dev/
  done
  chmod 666 dev/fuse # as udev does
  mkdir dev/pts dev/shm
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  ln -s /proc/self/fd dev/fd
  ip link set lo up
  hostname trial
  pivot_root . mnt
  hash -r
  umount -l /mnt
  mount --make-rshared / # as after a real boot: else services with a mount namespace would keep what is unmounted
  touch /run/host-is-up
  exec env -i container=curvefs-trial \
    setpriv --bounding-set -sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read "$@"
}

# start_host PROGRAM... : its first process.
start_host() {
  cgroup=$(findmnt -fnt cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/curvefs-trial-$$
  mkdir "$cgroup"
  (
    echo "$BASHPID" > "$cgroup/cgroup.procs"
    exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child \
      bash -ec "$(declare -f become_host)"'; become_host "$@"' - "$root" "$@"
  ) < /dev/null &
  outer=$!
  await 'the host is up' is_up
}

is_up() {
  init=$(pgrep -P "$outer") && [ -e "/proc/$init/root/run/host-is-up" ]
}

has_ended() {
  [ ! -e "/proc/$outer" ]
}

# Pulls the plug.
end_host() {
  [ -n "$outer" ] || return 0
  has_ended || kill -KILL "${init:-$outer}" 2> /dev/null || true
  wait "$outer" 2> /dev/null || true
  find "$cgroup" -depth -type d -delete
  init='' outer=''
}

# on SCRIPT : runs it on the host, as its root.
on() {
  enter --net "$1"
}

# online SCRIPT : the same, but with the network of this machine, for apt.
online() {
  enter '' "$1"
}

enter() {
  # shellcheck disable=SC2086 # no word, or one
  timeout 1200 nsenter -t "$init" --mount --pid --uts --ipc --cgroup $1 --root --wd \
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive AWS_EC2_METADATA_DISABLED=true \
    bash -euxc "cd; $2" < /dev/null
}

# await WHAT COMMAND... : until it succeeds
await() {
  local what=$1 end=$((SECONDS + 300))
  shift
  until "$@"; do
    if [ "$SECONDS" -gt "$end" ]; then
      echo "not within 300 s: $what"
      return 1
    fi
    sleep 1
  done
}
