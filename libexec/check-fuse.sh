# shellcheck shell=bash
# Sourced by the commands. Each check exits with the cause and the fix if this user cannot mount a FUSE file system.

container_fix='start it with --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined'

cannot_mount() {
  echo "curvefs: $*" >&2
  exit 1
}

# has_sys_admin Eff|Bnd : whether the effective or the bounding set has CAP_SYS_ADMIN.
has_sys_admin() {
  (("0x$(sed -n "s/^Cap$1:\s*//p" /proc/self/status)" >> 21 & 1))
}

# Checks what no package can provide.
check_fuse_access() {
  [ -c /dev/fuse ] || cannot_mount "/dev/fuse is missing: run 'modprobe fuse' as root. In a container, $container_fix"
  { true <> /dev/fuse; } 2> /dev/null \
    || cannot_mount "this user cannot open /dev/fuse: run 'chmod 666 /dev/fuse' as root. In a container, $container_fix"
  ! has_sys_admin Eff || return 0
  has_sys_admin Bnd || cannot_mount "mounting needs the capability CAP_SYS_ADMIN. In a container, $container_fix"
  ! grep -q '^NoNewPrivs:\s*1' /proc/self/status \
    || cannot_mount "no_new_privs is set, so fusermount cannot mount: run as root, or outside this container or sandbox"
}

check_fusermount() {
  local helper
  ! has_sys_admin Eff || return 0
  helper=$(command -v fusermount) \
    || cannot_mount "mounting without root needs fusermount: run 'apt-get install fuse3' or 'dnf install fuse' as root"
  # libfuse tries the system's copy before the one in PATH, which may be that of a conda environment.
  [ -u /bin/fusermount ] || [ -u "$helper" ] \
    || cannot_mount "mounting without root needs a setuid fusermount: run 'chmod u+s $helper' as root"
}

# Only warns, because a metaserver needs no libfuse, and LD_LIBRARY_PATH may provide it. JnrFuseMount gives the same advice.
warn_of_missing_libfuse() {
  [[ $(PATH=$PATH:/sbin ldconfig -p 2> /dev/null) == *'libfuse.so.2 '* ]] \
    || echo "curvefs: mounting needs libfuse 2, which is missing: install libfuse2t64 or libfuse2 with apt, or fuse-libs with" \
      "dnf. If apt has neither, download and install libfuse2t64 from Debian 13, which needs only glibc" >&2
}

# warn_of_apparmor QUICKSTART_ARGUMENT... : only warns, because the profile may be disabled or extended.
warn_of_apparmor() {
  local previous='' argument directory=''
  [ -e /etc/apparmor.d/fusermount3 ] && ! has_sys_admin Eff || return 0
  for argument; do
    [[ $previous != --mount && $argument != --mount=* ]] || directory=$(realpath -m -- "${argument#--mount=}")
    previous=$argument
  done
  case $directory in
    '' | "${HOME:-/home}"/* | /mnt/* | /media/* | /tmp/*) ;;
    *) echo "curvefs: AppArmor may forbid a mount on $directory: if so, use one below your home, /mnt, /media or /tmp" >&2 ;;
  esac
}
