package io.curvefs.cli.importing;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Expands the lists and numeric ranges in braces of a filter pattern, as a shell does. */
final class BraceExpansion {
  private static final int PATTERNS_MAX = 2048;
  private static final Pattern RANGE = Pattern.compile("(\\d{1,18})\\.\\.(\\d{1,18})");

  /** An escaped character, a set in brackets, a run of asterisks, or any other character. */
  static final Pattern TOKEN = Pattern.compile("(?s)\\\\.|\\[[!^]?+.[^]]*]|\\*+|.");

  private BraceExpansion() {}

  /** Returns the expansions, and also the pattern itself, because a key may contain braces. */
  static List<String> expand(String pattern) {
    List<String> patterns = new ArrayList<>();
    expand(pattern, patterns);
    if (patterns.size() > PATTERNS_MAX) {
      throw new IllegalArgumentException(
          "the braces in '%s' give more than %d patterns: use wildcards, such as '0[0-4]???.tar'"
              .formatted(pattern, PATTERNS_MAX));
    }
    patterns.removeIf(expansion -> expansion.isEmpty() || expansion.equals(pattern));
    patterns.add(pattern);
    return patterns;
  }

  private static void expand(String pattern, List<String> patterns) {
    if (patterns.size() > PATTERNS_MAX) {
      return;
    }
    for (Matcher token = TOKEN.matcher(pattern); token.find(); ) {
      List<String> endings =
          token.group().equals("{") ? endings(pattern.substring(token.end())) : List.of();
      for (String ending : endings) {
        expand(pattern.substring(0, token.start()) + ending, patterns);
      }
      if (!endings.isEmpty()) {
        return;
      }
    }
    patterns.add(pattern);
  }

  /** Returns what the text after an opening brace stands for; nothing if the brace is literal. */
  private static List<String> endings(String text) {
    List<String> choices = new ArrayList<>();
    int depth = 0;
    int begin = 0;
    for (Matcher token = TOKEN.matcher(text); token.find(); ) {
      char c = text.charAt(token.start());
      if (depth == 0 && (c == ',' || c == '}')) {
        choices.add(text.substring(begin, token.start()));
        begin = token.end();
      }
      if (c == '{') {
        depth++;
      } else if (c == '}' && --depth < 0) {
        String rest = text.substring(begin);
        List<String> all = choices.size() > 1 ? choices : numbers(choices.get(0));
        return all.stream().map(choice -> choice + rest).toList();
      }
    }
    return List.of();
  }

  private static List<String> numbers(String text) {
    List<String> numbers = new ArrayList<>();
    Matcher range = RANGE.matcher(text);
    if (range.matches()) {
      String from = range.group(1);
      String to = range.group(2);
      int width =
          from.matches("0.+") || to.matches("0.+") ? Math.max(from.length(), to.length()) : 1;
      long first = Math.min(Long.parseLong(from), Long.parseLong(to));
      long last = Math.max(Long.parseLong(from), Long.parseLong(to));
      for (long number = first; number <= Math.min(last, first + PATTERNS_MAX); number++) {
        numbers.add(("%0" + width + "d").formatted(number));
      }
    }
    return numbers;
  }
}
