package io.curvefs.client.meta.bulk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DirectoryPagerTest {
  private final List<String> requests = new ArrayList<>();

  /** Lists the names a to e, two at a time. */
  private ReadReply list(ByteString after) {
    requests.add(after.toStringUtf8());
    List<String> rest =
        Stream.of("a", "b", "c", "d", "e")
            .filter(name -> name.compareTo(after.toStringUtf8()) > 0)
            .toList();
    ReadReply.Builder page = ReadReply.newBuilder().setEnd(rest.size() <= 2);
    rest.stream()
        .limit(2)
        .forEach(name -> page.addEntriesBuilder().setName(ByteString.copyFromUtf8(name)));
    return page.build();
  }

  private static String names(DirectoryPager.Entries entries) throws ErrorCodeException {
    StringBuilder names = new StringBuilder();
    for (DirectoryEntry entry = entries.poll(); entry != null; entry = entries.poll()) {
      names.append(entry.getName().toStringUtf8());
    }
    return names.toString();
  }

  private DirectoryPager.PageSource failingOnTheSecondPage(ErrorCode code) {
    return after -> {
      if (!after.isEmpty()) {
        throw new ErrorCodeException(code);
      }
      return list(after);
    };
  }

  @Test
  void each_page_is_requested_once_and_only_when_it_is_needed() throws ErrorCodeException {
    DirectoryPager.Entries entries = new DirectoryPager(this::list).entries();
    assertThat(requests).isEmpty();
    assertThat(entries.peek()).isSameAs(entries.poll());
    assertThat(requests).containsExactly("");

    assertThat(names(entries)).isEqualTo("bcde");
    assertThat(entries.peek()).isNull();
    assertThat(requests).containsExactly("", "b", "d");
  }

  @Test
  void only_a_removal_ends_a_directory_early() throws ErrorCodeException {
    assertThat(
            names(
                DirectoryPager.endingIfRemoved(failingOnTheSecondPage(ErrorCode.ENOENT)).entries()))
        .isEqualTo("ab");
    assertThatThrownBy(
            () ->
                names(
                    DirectoryPager.endingIfRemoved(failingOnTheSecondPage(ErrorCode.EIO))
                        .entries()))
        .isInstanceOf(ErrorCodeException.class);
  }
}
