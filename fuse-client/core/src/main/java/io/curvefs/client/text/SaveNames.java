package io.curvefs.client.text;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Groups the names of one directory into saves, and the saves into series. Pure. */
public final class SaveNames {
  private static final Pattern RANK =
      Pattern.compile(
          "(?i)[-_.]?((rank|shard|part|process|worker|host|node)[-_=.]?\\d+|\\d+-of-\\d+|[\\d_]+(?=\\.distcp))");
  private static final Pattern PAIR =
      Pattern.compile("^(|\\D*[-_=.])(\\d{1,7})[-_](\\d{1,7})(\\D*)$");

  /** Group 1 is a number that tells jobs apart. */
  private static final Pattern NUMBER =
      Pattern.compile("(?i)((?:seed|run|job|fold|trial)[-_=.]?\\d+)|\\d{1,18}");

  /** Which number of a name such as ckpt_200_1.pt is the rank. */
  private enum Rank {
    FIRST,
    SECOND,
    NEITHER,
    UNKNOWN
  }

  /** By the text around the pair of numbers. */
  private final Map<String, Rank> ranks = new HashMap<>();

  public SaveNames(Collection<String> names) {
    Map<String, List<long[]>> pairs = new HashMap<>();
    for (String name : names) {
      if (!RANK.matcher(name).find()
          && PAIR.matcher(name).matches()
          && numbersIn(name).length == 2) {
        pairs.computeIfAbsent(withoutNumbers(name), key -> new ArrayList<>()).add(numbersIn(name));
      }
    }
    pairs.forEach((text, numbers) -> ranks.put(text, findRank(numbers)));
  }

  /** Ranks count from 0 without gaps. Those that count from 1 look like epochs. */
  private static Rank findRank(List<long[]> pairs) {
    Set<Long> first = new TreeSet<>(pairs.stream().map(pair -> pair[0]).toList());
    Set<Long> second = new TreeSet<>(pairs.stream().map(pair -> pair[1]).toList());
    if (first.contains(0L) != second.contains(0L)) {
      return first.contains(0L) ? Rank.FIRST : Rank.SECOND;
    }
    if (!first.contains(0L)) {
      boolean mayBeRank =
          (countsFrom(1, first) && second.size() < pairs.size())
              || (countsFrom(1, second) && first.size() < pairs.size());
      return mayBeRank && first.size() > 1 && second.size() > 1 ? Rank.UNKNOWN : Rank.NEITHER;
    }
    if (countsFrom(0, first) == countsFrom(0, second)) {
      return Rank.UNKNOWN;
    }
    return countsFrom(0, first) ? Rank.FIRST : Rank.SECOND;
  }

  private static boolean countsFrom(long start, Set<Long> numbers) {
    return numbers.stream().allMatch(number -> number < start + numbers.size());
  }

  /** Whether either number of a name may be the rank. */
  public boolean isAmbiguous(String name) {
    return ranks.get(withoutNumbers(name)) == Rank.UNKNOWN;
  }

  /** Returns a name without its rank, which is what the entries of one save have in common. */
  public String save(String name) {
    Matcher pair = PAIR.matcher(name);
    Rank rank = pair.matches() ? ranks.get(withoutNumbers(name)) : Rank.NEITHER;
    return rank == Rank.FIRST || rank == Rank.SECOND
        ? pair.group(1) + pair.group(rank == Rank.FIRST ? 3 : 2) + pair.group(4)
        : RANK.matcher(name).replaceAll("");
  }

  /** Like {@link #save}, but also without the extension. */
  public String stem(String name) {
    return save(name).replaceFirst("\\.[a-zA-Z.]+$", "");
  }

  /** Returns what the names of successive saves have in common. */
  public String series(String name) {
    return withoutNumbers(save(name));
  }

  /** Returns the numbers that order the saves of a series. */
  public long[] step(String name) {
    return numbersIn(save(name));
  }

  private static String withoutNumbers(String name) {
    return NUMBER.matcher(name).replaceAll(number -> number.group(1) == null ? "/" : "$1");
  }

  private static long[] numbersIn(String name) {
    return NUMBER
        .matcher(name)
        .results()
        .filter(number -> number.group(1) == null)
        .mapToLong(number -> Long.parseLong(number.group()))
        .toArray();
  }
}
