package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import org.w3c.dom.NodeList;

/**
 * One lifecycle rule, in the form of S3 or in that of Google Cloud Storage, which has an {@code
 * Action} and a {@code Condition}. Our objects have no tags and no custom time. A condition that is
 * not understood counts as true for harm, and as false for the expiry of old versions.
 */
record LifecycleRule(Element xml) {
  /** The classes whose objects must be restored before a read. Google has none. */
  private static final Pattern ARCHIVE_CLASS = Pattern.compile("(?i)GLACIER|.*ARCHIVE");

  /** A block is our largest object. MinIO compares the size that it has after encryption. */
  private static final long OBJECT_BYTES_MAX = ChunkLayout.BLOCK_BYTES / 8 * 9;

  /** Describes what the rule does to current objects below the prefix, if it destroys them. */
  Optional<String> harmTo(String prefix) {
    if (!isActive()
        || spares(prefix)
        || prefixes().noneMatch(own -> prefix.startsWith(own) || own.startsWith(prefix))) {
      return Optional.empty();
    }
    String subject =
        texts("ID").findFirst().map("lifecycle rule '%s'"::formatted).orElse("a lifecycle rule");
    if ((has("Action", "Delete") && !isForOldVersions())
        || isSet("Expiration", "Days")
        || isSet("Expiration", "Date")
        || isSet("Expiration", "CreatedBeforeDate")) {
      return Optional.of(subject + " expires current objects");
    }
    return texts("Transition", "StorageClass")
        .filter(ARCHIVE_CLASS.asMatchPredicate())
        .findFirst()
        .map(archive -> subject + " archives (" + archive + ") current objects");
  }

  /** A block has only one version, which a rule that retains any versions spares. */
  boolean expiresOldVersions(String prefix) {
    return isActive()
        && (has("NoncurrentVersionExpiration") || has("Action", "Delete"))
        && texts("IsLive").noneMatch("true"::equalsIgnoreCase)
        && prefixes().anyMatch(prefix::startsWith)
        && !spares(prefix)
        && Stream.of(
                "NewerNoncurrentVersions",
                "NumberOfNewerVersions",
                "ObjectSizeGreaterThan",
                "ObjectSizeLessThan",
                "CreatedBefore",
                "NoncurrentTimeBefore",
                "MatchesSuffix")
            .noneMatch(this::isSet);
  }

  private boolean isActive() {
    return (has("Action") || texts("Status").anyMatch("Enabled"::equals))
        && (texts("Key").allMatch(String::isEmpty) || has("Not", "Key"))
        && !has("DaysSinceCustomTime")
        && !has("CustomTimeBefore");
  }

  /** Whether a size, the suffixes or an excluded prefix rule out all objects below the prefix. */
  private boolean spares(String prefix) {
    List<String> suffixes =
        Stream.concat(find("Suffix"), find("MatchesSuffix"))
            .filter(LifecycleRule::isLeaf)
            .map(element -> element.getTextContent().strip())
            .toList();
    if (has("Not")) { // any other condition could be the negated one
      return find("Not", "*").allMatch(element -> element.getNodeName().equals("Prefix"))
          && texts("Not", "Prefix").anyMatch(not -> !not.isEmpty() && prefix.startsWith(not));
    }
    return texts("ObjectSizeGreaterThan")
            .anyMatch(
                size -> size.matches("[0-9]{1,18}") && Long.parseLong(size) >= OBJECT_BYTES_MAX)
        || (!suffixes.isEmpty() && suffixes.stream().allMatch(ObjectKeys::isForeignSuffix));
  }

  private static boolean isLeaf(Element element) {
    return element.getElementsByTagName("*").getLength() == 0;
  }

  /** Whether a condition of Google's form excludes current objects. */
  private boolean isForOldVersions() {
    return texts("IsLive").anyMatch("false"::equalsIgnoreCase)
        || isSet("NumberOfNewerVersions")
        || has("DaysSinceNoncurrentTime")
        || has("NoncurrentTimeBefore");
  }

  /** Alibaba OSS can also name a prefix that the rule excludes. */
  private Stream<String> prefixes() {
    List<String> named =
        Stream.concat(find("Prefix"), find("MatchesPrefix"))
            .filter(LifecycleRule::isLeaf)
            .filter(element -> !element.getParentNode().getNodeName().equals("Not"))
            .map(Element::getTextContent)
            .toList();
    return named.isEmpty() ? Stream.of("") : named.stream().map(String::strip);
  }

  private boolean has(String... path) {
    return find(path).findAny().isPresent();
  }

  /** Some stores report an absent value as an empty element or as zero. */
  private boolean isSet(String... path) {
    return texts(path).anyMatch(text -> !text.isEmpty() && !text.equals("0"));
  }

  private Stream<String> texts(String... path) {
    return find(path).map(element -> element.getTextContent().strip());
  }

  private Stream<Element> find(String... path) {
    Stream<Element> found = Stream.of(xml);
    for (String name : path) {
      found = found.flatMap(parent -> descendants(parent, name));
    }
    return found;
  }

  static Stream<Element> descendants(Element parent, String name) {
    NodeList nodes = parent.getElementsByTagName(name);
    return IntStream.range(0, nodes.getLength()).mapToObj(i -> (Element) nodes.item(i));
  }
}
