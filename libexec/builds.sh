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
  local java java_version java_release list flags to=$PWD/$build/classes
  select_java || return 0
  flags=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED -cp "$PWD/$build/*")
  printf %s "$PWD/$build $java_release" > "$to/origin"
  cp libexec/{classes,command-classes}.txt "$to"
  chmod u+w "$to"/*.txt
  "$java" "${flags[@]}" io.curvefs.cli.classlist.ClassListGenerator "$to"/{classes,command-classes}.txt "$build"/curvefs-*.jar \
    > "$to/log" 2>&1 || true # the lists are still of use
  for list in classes command-classes; do
    # The JDK's own list comes first. Without -Xmixed, the interpreter would generate the code of all lambdas.
    "$java" "${flags[@]}" -Xshare:dump -Xmixed -XX:ExtraSharedClassListFile="$to/$list.txt" -XX:SharedArchiveFile="$to/$list.jsa" \
      >> "$to/log" 2>&1 \
      || { rm -f "$to/$list.jsa"; echo "cannot create a class data archive (see $to/log): everything works, but starts more slowly" >&2; }
  done
  rm "$to"/*.txt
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
