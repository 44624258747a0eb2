package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.namespace.Kernel.RenameMode;
import java.util.ArrayList;
import java.util.List;

/**
 * Hosts change the length, the owner and an extended attribute of a few files, while others open
 * them through their caches. An open or a stat must see every change that returned before it began.
 */
public final class AttributeWorkload extends NamespaceWorkload {
  private static final ByteString XATTR = ByteString.copyFromUtf8("user.value");

  private final List<File> files = new ArrayList<>();
  private final double changeChance;
  private int lastValue;

  private record File(Entry entry, InodeId id, Register length, Register owner, Register xattr) {}

  public AttributeWorkload(Scenario scenario) {
    super(scenario, "attributes", 2);
    changeChance = pick(List.of(0.1, 0.25, 0.5));
  }

  @Override
  void populate() throws ErrorCodeException {
    List<InodeId> directories = createDirectories(2);
    for (int i = 0; i < 4; i++) {
      Entry entry = newEntry(pick(directories));
      InodeId id = observer.create(entry, FileType.REGULAR);
      if (simulation.chance(0.5)) { // its name and its inode may then be in different groups
        Entry created = entry;
        entry = newEntry(pick(directories));
        observer.rename(created, entry, RenameMode.NO_REPLACE);
      }
      files.add(
          new File(
              entry,
              id,
              new Register("length of " + id),
              new Register("owner of " + id),
              new Register("xattr of " + id)));
    }
  }

  @Override
  void step(Kernel kernel) {
    File file = pick(files);
    if (simulation.chance(changeChance)) {
      for (Kernel other : kernels()) {
        start(other, () -> stat(other, file));
      }
      change(kernel.namespace(), file);
      kernel.attributes().invalidate(file.id);
      for (Kernel other : kernels()) {
        start(other, () -> stat(other, file));
        start(other, () -> open(other, file));
      }
      return;
    }
    switch (choose(7)) {
      case 0 -> readXattr(kernel, file);
      case 1 -> attempt("list", file.entry, () -> kernel.list(file.entry.parent()));
      case 2 ->
          attempt(
              "lookup", file.entry, () -> assertThat(kernel.lookup(file.entry)).isEqualTo(file.id));
      case 3 -> files.forEach(each -> stat(kernel, each));
      default -> files.forEach(each -> open(kernel, each));
    }
  }

  private void change(NamespaceClient namespace, File file) {
    int value = ++lastValue;
    SetAttributes.Builder set = SetAttributes.newBuilder().setInode(file.id.value());
    SetXattr.Builder setXattr =
        SetXattr.newBuilder()
            .setInode(file.id.value())
            .setName(XATTR)
            .setValue(ByteString.copyFromUtf8(Integer.toString(value)));
    switch (choose(3)) {
      case 0 ->
          write(
              file.length,
              value,
              "truncate",
              () -> namespace.setAttributesOnce(set.setLength(value)));
      case 1 ->
          write(file.owner, value, "chown", () -> namespace.setAttributesOnce(set.setUid(value)));
      default -> write(file.xattr, value, "setxattr", () -> namespace.setXattr(setXattr));
    }
  }

  private void write(Register register, int value, String kind, Operation operation) {
    Register.Write write = register.beginWrite(value);
    write.end(attempt(kind, register + " to " + value, operation));
  }

  private void open(Kernel kernel, File file) {
    NamespaceClient namespace = kernel.namespace();
    Register.Read length = file.length.beginRead();
    Register.Read owner = file.owner.beginRead();
    attempt(
        namespace.leasedAttributes(file.id) == null ? "open" : "leased open",
        file.id,
        () -> {
          OpenedInode opened =
              simulation.chance(0.9)
                  ? namespace.openCached(file.id)
                  : namespace.openForWriting(file.id, false);
          length.end(opened.attributes().length(), "an open on " + kernel);
          owner.end(opened.attributes().uid(), "an open on " + kernel);
          namespace.close(file.id);
        });
  }

  private void stat(Kernel kernel, File file) {
    if (!kernel.namespace().options().leases()) {
      return; // such a mount caches attributes until their timeout
    }
    Register.Read length = file.length.beginRead();
    Register.Read owner = file.owner.beginRead();
    attempt(
        "stat",
        file.entry,
        () -> {
          Attributes found = kernel.stat(file.entry);
          length.end(found.length(), "a stat on " + kernel);
          owner.end(found.uid(), "a stat on " + kernel);
        });
  }

  private void readXattr(Kernel kernel, File file) {
    Register.Read read = file.xattr.beginRead();
    String reader = "getxattr on " + kernel;
    Operation get =
        () -> {
          ByteString value = kernel.meta().reads().xattr(file.id, XATTR);
          read.end(Long.parseLong(value.toStringUtf8()), reader);
        };
    if (attempt("getxattr", file.id, get, ErrorCode.ENODATA) == Outcome.REFUSED) {
      read.end(Register.ABSENT, reader);
    }
  }

  @Override
  void checkFinalState() {
    for (File file : files) {
      open(observer, file);
      readXattr(observer, file);
    }
  }
}
