# Sourced behind java-env.sh, in CURVEFS_HOME: what processes run from. Not a command itself.
# Each build has a directory of its own in dist/ and dist/current points to the newest, so that building
# again, or upgrading a package, takes no class away from a process that runs.

# One at a time changes dist/: until this process ends.
lock_builds() {
  mkdir -p dist
  exec 9> dist/lock
  flock 9
}

# Makes an empty one and sets 'build' to it. It is removed again unless finish_build is reached.
begin_build() {
  build=$(mktemp -d dist/build-XXXXXX)
  trap 'rm -rf "$build"' EXIT
  chmod 755 "$build"
  mkdir "$build/classes"
}

# record_version DIRECTORY : marks a build of a checkout with the version and commit of the sources, which it must match.
record_version() {
  local version file=$1/curvefs.version
  version=$(libexec/version)
  if [ -w "$1" ] && ! grep -qsxF "$version" "$file"; then
    echo "$version" > "$file.$$"
    chmod 644 "$file.$$"
    mv -f "$file.$$" "$file"
  fi
}

# Classes as the JVM keeps them in memory: a process starts in half the time. It does without where this fails.
archive_classes() {
  local java archive flags
  java=$(find_java) || return 0
  archive=$(class_archive "$java" "$PWD/$build")
  flags=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED -cp "$PWD/$build/*")
  cat libexec/classes.txt > "$build/classes/list"
  {
    "$java" "${flags[@]}" io.curvefs.cli.classlist.ClassListGenerator "$build/classes/list" "$build"/curvefs-*.jar \
      && "$java" "${flags[@]}" -Xshare:dump -XX:SharedClassListFile="$build/classes/list" -XX:SharedArchiveFile="$archive"
  } > "$build/classes/log" 2>&1 \
    || { rm -f "$archive"; echo "cannot create the class data archive (see $PWD/$build/classes/log): everything works, but starts more slowly" >&2; }
  rm "$build/classes/list"
}

# From now on processes start from it.
finish_build() {
  archive_classes
  trap - EXIT
  ln -s "$(basename "$build")" "$build.link"
  mv -T "$build.link" dist/current
}

# Earlier builds that nobody runs, nor has a file of open.
remove_unused_builds() {
  local earlier
  for earlier in dist/build-*; do
    if [ "$earlier" -ef dist/current ] || grep -qsF "$PWD/$earlier/" /proc/[0-9]*/cmdline \
      || [ -n "$(find /proc/[0-9]*/fd -lname "$PWD/$earlier/*" -print -quit 2> /dev/null)" ]; then
      continue
    fi
    rm -rf "$earlier"
  done
}
