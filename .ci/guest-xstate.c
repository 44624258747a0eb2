// Lets User-mode Linux boot on processors with AMX. .ci/guest compiles this library and preloads it into linux.uml.
//
// User-mode Linux 6.1 saves at most 2,696 bytes of a guest process's extended registers (the XSAVE area). The host's kernel
// restores only a complete area, which has about 11 KB with AMX, and rejects a shorter one with EFAULT. The guest then panics
// in put_fp_registers. This ptrace pads a short area with zeros, which are the initial state of the omitted registers, and
// passes every other call on unchanged.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

static long (*libc_ptrace)(enum __ptrace_request, ...);

// The buffer is static because the guest's kernel has small stacks. That kernel calls ptrace from only one thread.
static char padded[64 << 10];
static size_t host_bytes;

__attribute__((constructor)) static void find_libc_ptrace(void) {
  libc_ptrace = dlsym(RTLD_NEXT, "ptrace");
}

static long set_xstate(pid_t pid, const struct iovec *given) {
  void *type = (void *) NT_X86_XSTATE;
  if (host_bytes == 0) {
    struct iovec probe = {padded, sizeof padded};
    if (libc_ptrace(PTRACE_GETREGSET, pid, type, &probe) < 0) return -1;
    host_bytes = probe.iov_len;
  }
  if (given->iov_len >= host_bytes) return libc_ptrace(PTRACE_SETREGSET, pid, type, given);
  memcpy(padded, given->iov_base, given->iov_len);
  memset(padded + given->iov_len, 0, host_bytes - given->iov_len);
  return libc_ptrace(PTRACE_SETREGSET, pid, type, &(struct iovec) {padded, host_bytes});
}

long ptrace(enum __ptrace_request request, ...) {
  va_list arguments;
  va_start(arguments, request);
  pid_t pid = va_arg(arguments, pid_t);
  void *address = va_arg(arguments, void *);
  void *data = va_arg(arguments, void *);
  va_end(arguments);
  if (request == PTRACE_SETREGSET && address == (void *) NT_X86_XSTATE) return set_xstate(pid, data);
  return libc_ptrace(request, pid, address, data);
}
