# Functions of make-sample and make-cluster-sample, which set home, root and work. The tests use list.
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
admin_token() { # CHECKOUT may be a release without --admin
  local scope=()
  if "$cfs" cluster token create --help | grep -q -e --admin; then scope=(--admin); fi
  "$cfs" cluster token create "${scope[@]}"
}
pieces() { awk -v n="$1" 'BEGIN { for (i = 0; i < n; i++) printf "%065535d\n", i }'; } # 64 KiB each: they compress well, and differ
fill() (
  cd "$1"
  mkdir -p tree/deep/deeper unsent "名前 with space" removed
  for i in 1 2 3 4 5 6; do seq "$((i * 997))" > "tree/file$i"; done
  pieces 70 > large
  seq 3000 | dd of=large bs=4097 count=3 seek=100 conv=notrunc status=none # overwritten in the middle
  truncate -s 20M sparse; echo end >> sparse
  ln large tree/second-name; ln -s ../large tree/link; mkfifo tree/pipe
  echo x > "名前 with space/ünïcode"; echo y > $'tree/latin1-\xe9'
  chmod 4751 tree/file1; chown 1234:4321 tree/file2; touch -d '2001-02-03 04:05:06.789' tree/file3
  setfattr -n user.note -v kept tree/file4
  truncate -s 500 tree/file5; rm tree/file6
  touch tree/acl; setfacl -m u:1234:rw tree/acl; fallocate -l 1M tree/preallocated
  echo gone > removed/inside; rm -r removed
)
list() ( # what a file system holds, but for what write-back has not sent yet
  cd "$1"
  find . -mindepth 1 ! -path './unsent*' ! -path '*.snapshots*' -printf '%y %m %U:%G %s %n %T@ %p -> %l\n' | LC_ALL=C sort -k7
  find . -type f ! -path './unsent*' ! -path '*.snapshots*' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
  getfattr -n user.note tree/file4
)
