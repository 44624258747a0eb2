package agent;

import java.lang.instrument.ClassFileTransformer;
import java.security.ProtectionDomain;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.tree.AbstractInsnNode;
import org.objectweb.asm.tree.ClassNode;
import org.objectweb.asm.tree.FrameNode;
import org.objectweb.asm.tree.InsnList;
import org.objectweb.asm.tree.InsnNode;
import org.objectweb.asm.tree.LabelNode;
import org.objectweb.asm.tree.LdcInsnNode;
import org.objectweb.asm.tree.MethodInsnNode;
import org.objectweb.asm.tree.MethodNode;
import org.objectweb.asm.tree.TryCatchBlockNode;
import org.objectweb.asm.tree.VarInsnNode;

/**
 * Inserts the calls of {@link ThreadTimes} into the JDK, and those of {@link LockTimes} into
 * CurveFS and Caffeine. Expects the code that javac generates for a synchronized block.
 */
final class HookInserter implements ClassFileTransformer, Opcodes {
  private static final String THREAD = "java/lang/Thread";
  private static final String POOL = "java/util/concurrent/ThreadPoolExecutor";
  private static final int MAJOR_VERSION_OFFSET = 7;

  @Override
  public byte[] transform(
      ClassLoader loader, String name, Class<?> old, ProtectionDomain domain, byte[] bytes) {
    boolean isJdk = THREAD.equals(name) || POOL.equals(name);
    if (!isJdk && (name == null || !hasTimedLocks(name))) {
      return null;
    }
    try {
      byte[] readable = bytes.clone(); // ASM rejects the classes of a JDK that is newer than itself
      readable[MAJOR_VERSION_OFFSET] = (byte) Math.min(V17, bytes[MAJOR_VERSION_OFFSET]);
      ClassNode type = new ClassNode();
      new ClassReader(readable).accept(type, ClassReader.EXPAND_FRAMES);
      boolean isChanged = false;
      for (MethodNode method : type.methods) {
        int size = method.instructions.size();
        if (isJdk) {
          hookThreads(name, method);
        } else if (size > 0) {
          hookLocks(name.substring(name.lastIndexOf('/') + 1) + "." + method.name, method);
        }
        isChanged |= method.instructions.size() != size;
        method.maxStack += 2;
      }
      if (!isChanged) {
        return null;
      }
      ClassWriter writer = new ClassWriter(0);
      type.accept(writer);
      return writer.toByteArray();
    } catch (RuntimeException e) { // the JVM would ignore it
      System.err.println("ERROR: the agent cannot measure " + name + ": " + e);
      return null;
    }
  }

  private static boolean hasTimedLocks(String name) {
    return name.startsWith("io/curvefs/")
        ? !name.startsWith("io/curvefs/proto/") && !name.contains("$jnr")
        : name.endsWith("caffeine/cache/BoundedLocalCache");
  }

  private static void hookThreads(String owner, MethodNode method) {
    if (owner.equals(THREAD) && method.name.equals("exit")) {
      method.instructions.insert(call("ThreadTimes", "exiting", "()V"));
    } else if (owner.equals(POOL) && method.name.equals("beforeExecute")) {
      method.instructions.insert(
          list(load(0), call("ThreadTimes", "taskStarting", "(L" + POOL + ";)V")));
    }
  }

  private static void hookLocks(String site, MethodNode method) {
    InsnList code = method.instructions;
    boolean locksThis = (method.access & (ACC_SYNCHRONIZED | ACC_STATIC)) == ACC_SYNCHRONIZED;
    for (AbstractInsnNode node : code.toArray()) {
      int opcode = node.getOpcode();
      if (opcode == MONITORENTER) {
        hookMonitorEnter(site, method, node);
      } else if (opcode == MONITOREXIT) {
        // The JIT refuses a call in the handler's first part, which is its own handler.
        boolean isHandler =
            next(node).getOpcode() == ALOAD && next(next(node)).getOpcode() == ATHROW;
        code.insertBefore(
            isHandler ? next(node) : node.getPrevious(), list(load(monitor(node)), releasing()));
      } else if (locksThis && opcode >= IRETURN && opcode <= RETURN) {
        code.insertBefore(node, list(load(0), releasing()));
      } else if (node instanceof MethodInsnNode call) {
        hookCall(site, code, call);
      }
    }
    if (locksThis) {
      LabelNode start = new LabelNode();
      LabelNode handler = new LabelNode();
      Object[] locals = {"java/lang/Object"};
      FrameNode frame = new FrameNode(F_NEW, 1, locals, 1, new Object[] {"java/lang/Throwable"});
      code.insert(list(load(0), site(site), acquired(), start));
      code.add(list(handler, frame, load(0), releasing(), new InsnNode(ATHROW)));
      method.tryCatchBlocks.add(new TryCatchBlockNode(start, handler, handler, null));
    }
  }

  /** The block's handler must cover the call, or the JIT refuses the method. */
  private static void hookMonitorEnter(String site, MethodNode method, AbstractInsnNode enter) {
    LabelNode start = new LabelNode();
    for (TryCatchBlockNode block : method.tryCatchBlocks) {
      if (block.start == enter.getNext()
          && block.type == null
          && next(next(next(block.handler))).getOpcode() == MONITOREXIT) {
        block.start = start;
      }
    }
    method.instructions.insert(enter, list(start, load(monitor(enter)), site(site), acquired()));
  }

  private static void hookCall(String site, InsnList code, MethodInsnNode call) {
    if (call.name.equals("wait")
        || call.name.equals("timedWait")
        || call.owner.endsWith("locks/Condition") && call.name.startsWith("await")) {
      code.insertBefore(call, list(new InsnNode(ICONST_1), call("LockTimes", "waiting", "(I)V")));
      code.insert(call, list(new InsnNode(ICONST_M1), call("LockTimes", "waiting", "(I)V")));
    } else if (call.owner.startsWith("java/util/concurrent/locks/")) {
      switch (call.name + call.desc) {
        case "lock()V", "lockInterruptibly()V" -> {
          code.insertBefore(call, new InsnNode(DUP));
          code.insert(call, list(site(site), acquired()));
        }
        case "tryLock()Z" -> {
          code.insertBefore(call, new InsnNode(DUP));
          code.insert(
              call, list(site(site), call("LockTimes", "tried", "(Ljava/lang/Object;ZI)Z")));
        }
        case "unlock()V" -> code.insertBefore(call, list(new InsnNode(DUP), releasing()));
        default -> {}
      }
    }
  }

  /** Returns the local variable that holds the monitor of this instruction. */
  private static int monitor(AbstractInsnNode enterOrExit) {
    return ((VarInsnNode) enterOrExit.getPrevious()).var;
  }

  /** Skips labels, frames and line numbers. */
  private static AbstractInsnNode next(AbstractInsnNode node) {
    AbstractInsnNode next = node.getNext();
    return next.getOpcode() < 0 ? next(next) : next;
  }

  private static AbstractInsnNode site(String name) {
    return new LdcInsnNode(LockTimes.addSite(name));
  }

  private static AbstractInsnNode load(int variable) {
    return new VarInsnNode(ALOAD, variable);
  }

  private static AbstractInsnNode acquired() {
    return call("LockTimes", "acquired", "(Ljava/lang/Object;I)V");
  }

  private static AbstractInsnNode releasing() {
    return call("LockTimes", "releasing", "(Ljava/lang/Object;)V");
  }

  private static AbstractInsnNode call(String owner, String method, String descriptor) {
    return new MethodInsnNode(INVOKESTATIC, "agent/" + owner, method, descriptor);
  }

  private static InsnList list(AbstractInsnNode... nodes) {
    InsnList list = new InsnList();
    for (AbstractInsnNode node : nodes) {
      list.add(node);
    }
    return list;
  }
}
