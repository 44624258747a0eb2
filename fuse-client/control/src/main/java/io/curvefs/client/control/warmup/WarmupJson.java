package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import java.io.IOException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** Encodes requests and statuses of warmups for transfer, in the form in which they are saved. */
public final class WarmupJson {
  private WarmupJson() {}

  public static ByteString encode(Object value) {
    return ByteString.copyFrom(JsonMapper.shared().writeValueAsBytes(value));
  }

  public static <T> T parse(ByteString json, Class<T> type) throws IOException {
    try {
      return JsonMapper.shared().readValue(json.toByteArray(), type);
    } catch (JacksonException e) {
      throw new IOException("not understood: " + e.getOriginalMessage(), e);
    }
  }
}
