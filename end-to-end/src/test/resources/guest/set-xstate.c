// set-xstate short|complete : sets a child's XMM0 through an XSAVE area of that size, and prints what the child then has.
#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { XMM0 = 160, FEATURES = 512, SSE = 2, HEADER_END = 576 };

int main(int count, char **arguments) {
  static char written[64 << 10], actual[64 << 10];
  pid_t child = fork();
  if (child == 0) {
    if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) == 0) raise(SIGSTOP);
    return 0;
  }
  waitpid(child, NULL, 0);
  void *type = (void *) NT_X86_XSTATE;
  struct iovec area = {written, sizeof written};
  long result = ptrace(PTRACE_GETREGSET, child, type, &area);
  if (count > 1 && strcmp(arguments[1], "short") == 0) area.iov_len = HEADER_END;
  strcpy(written + XMM0, "new registers");
  written[FEATURES] |= SSE;
  if (result == 0) result = ptrace(PTRACE_SETREGSET, child, type, &area);
  if (result == 0) result = ptrace(PTRACE_GETREGSET, child, type, &(struct iovec) {actual, sizeof actual});
  puts(result == 0 ? actual + XMM0 : errno == EFAULT ? "EFAULT" : strerror(errno));
  kill(child, SIGKILL);
  waitpid(child, NULL, 0);
  return 0;
}
