package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.ObjectWriteContext;
import tools.jackson.core.json.JsonFactory;

/**
 * Encodes requests and statuses of warmups for transfer, in the form in which they are saved. Uses
 * only Jackson's streaming API, because its mapper takes longer to start than a small warmup takes.
 */
public final class WarmupJson {
  private static final JsonFactory JSON = new JsonFactory();

  private WarmupJson() {}

  public static ByteString encode(WarmupJobRequest request) {
    return encode(request.toJson());
  }

  public static ByteString encode(WarmupJobStatus status) {
    return encode(status.toJson());
  }

  private static ByteString encode(Map<String, Object> fields) {
    ByteString.Output bytes = ByteString.newOutput();
    try (JsonGenerator out = JSON.createGenerator(ObjectWriteContext.empty(), bytes)) {
      write(out, fields);
    }
    return bytes.toByteString();
  }

  private static void write(JsonGenerator out, Object value) {
    if (value instanceof Map<?, ?> fields) {
      out.writeStartObject();
      fields.forEach((name, field) -> write(out.writeName((String) name), field));
      out.writeEndObject();
    } else if (value instanceof List<?> elements) {
      out.writeStartArray();
      elements.forEach(element -> write(out, element));
      out.writeEndArray();
    } else if (value instanceof Number number) {
      out.writeNumber(number.longValue());
    } else if (value instanceof Boolean flag) {
      out.writeBoolean(flag);
    } else {
      out.writeString((String) value);
    }
  }

  public static WarmupJobRequest parseRequest(ByteString json) throws IOException {
    return parse(json, WarmupJobRequest::fromJson);
  }

  public static WarmupJobStatus parseStatus(ByteString json) throws IOException {
    return parse(json, WarmupJobStatus::fromJson);
  }

  private static <T> T parse(ByteString json, Function<Map<?, ?>, T> creator) throws IOException {
    try (JsonParser in = JSON.createParser(ObjectReadContext.empty(), json.toByteArray())) {
      if (in.nextToken() == JsonToken.START_OBJECT
          && read(in) instanceof Map<?, ?> fields
          && in.nextToken() == null) {
        return creator.apply(fields);
      }
      throw new IOException("not understood: expected one JSON object");
    } catch (JacksonException e) {
      throw new IOException("not understood: " + e.getOriginalMessage(), e);
    } catch (IllegalArgumentException e) {
      throw new IOException("not understood: " + e.getMessage(), e);
    }
  }

  /** Reads the value that begins at the current token. The parser limits its depth. */
  private static @Nullable Object read(JsonParser in) {
    return switch (in.currentToken()) {
      case START_OBJECT -> {
        Map<String, @Nullable Object> fields = new LinkedHashMap<>();
        for (String name = in.nextName(); name != null; name = in.nextName()) {
          in.nextToken();
          fields.put(name, read(in));
        }
        yield fields;
      }
      case START_ARRAY -> {
        List<@Nullable Object> elements = new ArrayList<>();
        while (in.nextToken() != JsonToken.END_ARRAY) {
          elements.add(read(in));
        }
        yield elements;
      }
      case VALUE_STRING -> in.getString();
      case VALUE_TRUE, VALUE_FALSE -> in.getBooleanValue();
      case VALUE_NULL -> null;
      default -> in.getNumberValue();
    };
  }
}
