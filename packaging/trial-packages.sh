# shellcheck shell=bash
# shellcheck disable=SC2016 # scripts in quotes are for the shell of the host
# Sourced by trial: the trials that need no systemd. Each fills 'root', and starts a host in it.

start_idle_host() {
  start_host bash -c 'while :; do sleep 1000; done' # a minimal init, which reaps orphans
}

# quickstart_keeps_data CURVEFS
quickstart_keeps_data() {
  on "$1 quickstart; cp /bin/bash ~/curvefs; $1 stop
    test ! -e ~/curvefs/bash
    $1 quickstart; cmp /bin/bash ~/curvefs/bash; $1 stop --purge"
}

# Debian 14 has no libfuse 2. Older versions of debootstrap do not know it, so the host is upgraded from Debian 13.
trial_forky() {
  fresh_root trixie
  cp "${packages[@]:?}" "${root:?}/root/"
  start_idle_host
  online 'apt-get update; apt-get download libfuse2t64
    sed -i s/trixie/forky/ /etc/apt/sources.list
    apt-get update; apt-get dist-upgrade -y'

  step 'the .deb and the tarball say where to get libfuse 2'
  online '! apt-get install -y ./curvefs_*.deb > refusal 2>&1 || exit 1
    cat refusal; grep -q libfuse2t64-from-debian-13 refusal
    apt-get install -y default-jre-headless fuse3'
  on 'mkdir /opt/tarball; tar -C /opt/tarball --strip-components 1 -xf curvefs-*.tar.gz
    /opt/tarball/bin/activate 2> activated
    ! /opt/tarball/bin/curvefs quickstart > started 2>&1 || exit 1
    for output in activated started; do grep "libfuse2t64 from Debian 13" $output; done'

  step 'both mount with the library from Debian 13'
  online 'apt-get install -y ./libfuse2t64_*.deb; apt-get install -y ./curvefs_*.deb'
  on 'curvefs quickstart; cp /bin/bash ~/curvefs; curvefs stop
    test ! -e ~/curvefs/bash
    /opt/tarball/bin/curvefs quickstart; cmp /bin/bash ~/curvefs/bash; curvefs stop --purge'
}

# The host is Debian, so rpm cannot check the dependencies.
trial_rpm() {
  local arm64=${XDG_CACHE_HOME:-$HOME/.cache}/curvefs/arm64
  end-to-end/src/test/resources/arm64/download "$arm64"
  fresh_root bookworm
  cp dist/packages/curvefs-*.{x86_64,aarch64}.rpm "$root/root/"
  cp -a "$arm64" "$root/opt/arm64"
  start_idle_host
  online 'apt-get update; apt-get install -y --no-install-recommends rpm openjdk-17-jre-headless libfuse2 fuse3'

  step 'the x86_64 .rpm is installed, mounts, and is removed'
  on 'rpm --install --nodeps curvefs-*.x86_64.rpm; rpm --verify --nodeps curvefs
    id curvefs; test -s /etc/curvefs/metaserver.conf -a -s /usr/share/curvefs/curvefs-hadoop.jar'
  on "$(declare -f starts_from_archive); starts_from_archive curvefs"
  quickstart_keeps_data curvefs
  on 'rpm --erase curvefs; test ! -e /usr/lib/curvefs'

  step 'the aarch64 .rpm runs a metaserver and a mount under emulation'
  on 'rpm --install --nodeps --ignorearch curvefs-*.aarch64.rpm; rpm --verify --nodeps curvefs
    JAVA_HOME=/opt/arm64/java setsid -f curvefs metaserver --id 1 --listen 127.0.0.1:6700 --data-dir meta > meta.log 2>&1'
  await 'the metaserver has started' on 'grep "metaserver 1" meta.log'
  on 'export JAVA_HOME=/opt/arm64/java
    truncate -s 1G volume
    curvefs fs create train --volume file:///root/volume
    mount.curvefs 127.0.0.1:6700/train /mnt -o mount_wait=300
    dd if=/bin/bash of=/mnt/bash bs=1M conv=fsync
    dd if=/mnt/bash bs=1M iflag=direct | cmp /bin/bash -
    umount /mnt'
}

# A bootstrapped Debian replaces the base image, so the trial needs neither a registry nor a container engine.
trial_image() {
  local buildah container
  bin/install-packages run buildah:buildah
  buildah=(buildah --root "${kept:?}/images" --runroot "$kept/images/run" --storage-driver vfs)
  rm -rf --one-file-system "$kept/images"
  fresh_root bookworm

  step 'the image is built'
  container=$("${buildah[@]}" from scratch)
  "${buildah[@]}" add "$container" "$root" /
  "${buildah[@]}" commit --rm "$container" localhost/base
  "${buildah[@]}" build --isolation chroot --pull=never --from localhost/base -f deploy/Dockerfile -t localhost/curvefs .
  container=$("${buildah[@]}" from --pull=never localhost/curvefs)
  rm -rf --one-file-system "$root"
  mv "$("${buildah[@]}" mount "$container")" "$root"
  rm -rf --one-file-system "$kept/images"

  step 'the image mounts, and has the programs that the chart runs'
  start_idle_host
  on 'PATH=/usr/local/bin:$PATH # as in a container
    for program in curvefs-mounter curvefs-chart memcached curl jq; do test -x "$(command -v $program)"; done
    curvefs csi --help'
  on "$(declare -f starts_from_archive); starts_from_archive curvefs"
  quickstart_keeps_data curvefs
}
