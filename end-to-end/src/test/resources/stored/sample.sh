# Functions of make-sample, which sets home, root and work. StoredDataCompatibilityTest uses list.
export AWS_EC2_METADATA_DISABLED=true CURVEFS_META=127.0.0.1:26700 CURVEFS_SECRET_KEY=sample-secret
cfs=$home/bin/curvefs pids=()
serve() { "$cfs" "$@" > "$work/$1.log" 2>&1 < /dev/null & pids+=($!); }
start() {
  serve s3 --data "$root/s3" --bucket sample --listen 127.0.0.1:26900 --access-key sample --secret-key sample-secret
  serve metaserver --id 1 --listen 127.0.0.1:26700 --data-dir "$root/meta"
  for _ in $(seq 200); do grep -q 'listens on' "$work/metaserver.log" && return; sleep 0.1; done
  cat "$work"/*.log; exit 1
}
stop() {
  kill "${pids[@]}" || true; wait
  rm -rf "$work"
}
attach() { # FILE-SYSTEM [OPTIONS [MOUNT-POINT]]
  local at=$work/${3:-$1}
  mkdir -p "$at"
  "$home/bin/mount.curvefs" "$CURVEFS_META/$1" "$at" -o "cache_dir=$work/cache,cache_size=1G,mount_wait=60,log_file=$at.log${2:+,$2}"
}
list() ( # what a file system holds, but for what write-back has not sent yet
  cd "$1"
  find . -mindepth 1 ! -path './unsent*' ! -path '*.snapshots*' -printf '%y %m %U:%G %s %n %T@ %p -> %l\n' | LC_ALL=C sort -k7
  find . -type f ! -path './unsent*' ! -path '*.snapshots*' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
  getfattr -n user.note tree/file4
)
