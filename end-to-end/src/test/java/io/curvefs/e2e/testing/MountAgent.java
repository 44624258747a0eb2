package io.curvefs.e2e.testing;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/**
 * A program in a mount that makes one system call after the other, as it is told. It keeps its
 * files open, and so its locks.
 */
public final class MountAgent implements AutoCloseable {
  public static final String DONE = "done";

  private static final String PROGRAM =
      """
      import ctypes, errno, fcntl, os, struct, sys
      libc = ctypes.CDLL(None, use_errno=True)
      held = {}
      unlink, rmdir = os.unlink, os.rmdir
      def mkdir(path): os.mkdir(path)
      def create(path): os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY))
      def inode(path): return os.stat(path).st_ino
      def truncate(path, length): os.truncate(path, int(length))
      def hold(path, name): held[name] = os.open(path, os.O_RDWR)
      def write(path, offset):
          with open(path, 'r+b', buffering=0) as file: os.pwrite(file.fileno(), b'x', int(offset))
      def rename(old, new, flags):
          # As mv does. Within a rename Linux cannot move a directory that it knows by the name that
          # it had before another host moved it, and says ESTALE.
          for path in old, new: os.path.lexists(path)
          if libc.renameat2(-100, old.encode(), -100, new.encode(), int(flags)):
              raise OSError(ctypes.get_errno(), old)
      def flock(name, kind):
          kinds = dict(NONE=fcntl.LOCK_UN, SHARED=fcntl.LOCK_SH, EXCLUSIVE=fcntl.LOCK_EX)
          fcntl.flock(held[name], kinds[kind] | fcntl.LOCK_NB)
      def lock(name, command, kind, first, count):
          kinds = dict(NONE=fcntl.F_UNLCK, SHARED=fcntl.F_RDLCK, EXCLUSIVE=fcntl.F_WRLCK)
          asked = struct.pack('hhqqi4x', kinds[kind], 0, int(first), int(count), 0)
          told = fcntl.fcntl(held[name], getattr(fcntl, command), asked)
          if 'GET' in command: return 'free' if told[0] == fcntl.F_UNLCK else 'taken'
      def tree(path):
          if not os.path.isdir(path): return '%d:%d' % (inode(path), os.stat(path).st_size)
          names = sorted(os.listdir(path))
          return '%d(%s)' % (inode(path), ' '.join(n + '=' + tree(path + '/' + n) for n in names))
      os.chdir(sys.argv[1])
      for line in sys.stdin:
          call, *arguments = line.split()
          try: print(globals()[call](*arguments) or 'done', flush=True)
          except OSError as e: print(errno.errorcode[e.errno], flush=True)
      """;

  private final Process process;
  private final BufferedWriter calls;
  private final BufferedReader answers;

  public MountAgent(Mount mount) throws IOException {
    process =
        new ProcessBuilder("python3", "-c", PROGRAM, mount.root().toString())
            .redirectErrorStream(true)
            .start();
    calls = process.outputWriter(StandardCharsets.UTF_8);
    answers = process.inputReader(StandardCharsets.UTF_8);
  }

  /**
   * @param call a function of the program, and its arguments behind spaces
   * @return its value, {@link #DONE}, or the name of an errno
   */
  public String ask(String call) throws IOException {
    calls.write(call + "\n");
    calls.flush();
    return String.valueOf(answers.readLine());
  }

  /** SIGKILL. */
  @Override
  public void close() {
    process.destroyForcibly();
  }
}
