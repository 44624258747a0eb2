package io.curvefs.client.tree.importing;

import io.curvefs.proto.ImportTree;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntPredicate;

/**
 * The {@code --include} and {@code --exclude} patterns of an import or a copy, which follow the
 * rules of gitignore(5). Matching never backtracks, because a shared mount runs its users'
 * patterns. Thread-safe.
 */
public final class ImportFilter {
  private final List<Glob> include;
  private final List<Glob> exclude;
  private final List<Integer> overriddenExcludes;

  /**
   * Compiles the patterns.
   *
   * @throws IllegalArgumentException if one is malformed
   */
  public ImportFilter(ImportTree request) {
    include = request.getIncludeList().stream().map(Glob::new).toList();
    exclude = request.getExcludeList().stream().map(Glob::new).toList();
    overriddenExcludes = request.getOverriddenExcludesList();
  }

  /** Whether to import a path. That of a directory ends in a slash. */
  public boolean accepts(String path) {
    int excluded = lastMatch(exclude, path);
    int included = lastMatch(include, path);
    if (included < 0) {
      return include.isEmpty() && excluded < 0;
    }
    return excluded < (included < overriddenExcludes.size() ? overriddenExcludes.get(included) : 0);
  }

  /** Whether no path in a directory is accepted, nor the directory, whose path ends in a slash. */
  public boolean excludesAllBelow(String directory) {
    int excluded = lastMatch(exclude, directory);
    return excluded >= 0 && overriddenExcludes.stream().allMatch(count -> count <= excluded);
  }

  /** Returns the index of the last pattern that matches, or -1. */
  private static int lastMatch(List<Glob> globs, String path) {
    int at = globs.size() - 1;
    while (at >= 0 && !globs.get(at).matches(path)) {
      at--;
    }
    return at;
  }

  private enum Repetition {
    ONCE,
    ANY_NUMBER,
    /** Nothing, or any characters that end in a slash. */
    DIRECTORIES
  }

  private record Step(IntPredicate accepts, Repetition repetition) {}

  private static final class Glob {
    private static final Step ANY_DIRECTORIES = new Step(c -> true, Repetition.DIRECTORIES);

    private final List<Step> steps = new ArrayList<>();
    private final boolean directoriesOnly;

    /**
     * Text that every matching path contains. It rules out most patterns of a long list cheaply.
     */
    private final String[] literals;

    Glob(String pattern) {
      directoriesOnly = pattern.endsWith("/");
      String body = directoriesOnly ? pattern.substring(0, pattern.length() - 1) : pattern;
      if (!body.contains("/")) {
        steps.add(ANY_DIRECTORIES);
      }
      String relative = body.replaceFirst("^[.]?/", "");
      literals = relative.split("(?s)[*?/]+|[\\[\\\\].*", -1);
      int[] text = relative.codePoints().toArray();
      if (text.length == 0 || pattern.startsWith("s3://")) {
        throw new IllegalArgumentException(
            "'%s' is not a pattern for paths below the prefix, such as '*.jpg' or 'val/'"
                .formatted(pattern));
      }
      int at = 0;
      while (at < text.length) {
        at = text[at] == '[' ? parseSet(text, at + 1, pattern) : parseStep(text, at);
      }
    }

    private static boolean has(int[] text, int at, char c) {
      return at < text.length && text[at] == c;
    }

    /** Adds one step, and returns the position after it. */
    private int parseStep(int[] text, int at) {
      if (has(text, at, '*') && has(text, at + 1, '*')) {
        boolean isDirectories = has(text, at + 2, '/');
        steps.add(isDirectories ? ANY_DIRECTORIES : new Step(c -> true, Repetition.ANY_NUMBER));
        return at + (isDirectories ? 3 : 2);
      }
      if (has(text, at, '*') || has(text, at, '?')) {
        steps.add(
            new Step(c -> c != '/', text[at] == '*' ? Repetition.ANY_NUMBER : Repetition.ONCE));
        return at + 1;
      }
      int literal = has(text, at, '\\') && at + 1 < text.length ? at + 1 : at;
      steps.add(new Step(c -> c == text[literal], Repetition.ONCE));
      return literal + 1;
    }

    private int parseSet(int[] text, int from, String pattern) {
      boolean isNegated = has(text, from, '!') || has(text, from, '^');
      List<int[]> ranges = new ArrayList<>();
      int at = isNegated ? from + 1 : from;
      while (ranges.isEmpty() || !has(text, at, ']')) {
        if (at >= text.length) {
          throw new IllegalArgumentException(
              "the pattern '" + pattern + "' has no closing ']': write '\\[' for the character");
        }
        boolean isRange = has(text, at + 1, '-') && at + 2 < text.length && text[at + 2] != ']';
        ranges.add(new int[] {text[at], text[isRange ? at + 2 : at]});
        at += isRange ? 3 : 1;
      }
      IntPredicate listed = c -> ranges.stream().anyMatch(r -> r[0] <= c && c <= r[1]);
      steps.add(new Step(c -> c != '/' && listed.test(c) != isNegated, Repetition.ONCE));
      return at + 1;
    }

    /** Whether the pattern matches the path or one of its directories. */
    boolean matches(String path) {
      for (String literal : literals) {
        if (!path.contains(literal)) {
          return false;
        }
      }
      int[] text = path.codePoints().toArray();
      boolean[] ends = new boolean[text.length + 1]; // where the steps so far can end
      ends[0] = true;
      for (Step step : steps) {
        advance(step, text, ends);
      }
      for (int at = 0; at < text.length; at++) {
        if (ends[at] && text[at] == '/') {
          return true;
        }
      }
      return ends[text.length] && !directoriesOnly;
    }

    private static void advance(Step step, int[] text, boolean[] ends) {
      switch (step.repetition) {
        case ONCE -> {
          for (int at = text.length; at > 0; at--) {
            ends[at] = ends[at - 1] && step.accepts.test(text[at - 1]);
          }
          ends[0] = false;
        }
        case ANY_NUMBER -> {
          for (int at = 0; at < text.length; at++) {
            ends[at + 1] |= ends[at] && step.accepts.test(text[at]);
          }
        }
        case DIRECTORIES -> {
          boolean hasBegun = false;
          for (int at = 0; at < text.length; at++) {
            hasBegun |= ends[at];
            ends[at + 1] |= hasBegun && text[at] == '/';
          }
        }
      }
    }
  }
}
