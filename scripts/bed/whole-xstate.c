/*
 * Lets User-Mode Linux 6.1 run on processors with AMX; it is preloaded there.
 *
 * That kernel saves a fixed number of bytes of a process's extended registers, which ends before those of AMX. The host accepts only the whole
 * area when they are restored, and otherwise fails with EFAULT. The missing part is added here, in its initial state: no process of the machine
 * can get the permission to use it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

static long (*real_ptrace)(enum __ptrace_request, ...);
/* The kernel has one thread and small stacks. */
static char area[1 << 16];
static size_t area_bytes;

__attribute__((constructor)) static void find_ptrace(void) { real_ptrace = dlsym(RTLD_NEXT, "ptrace"); }

static long set_whole_area(pid_t pid, const struct iovec *given) {
  struct iovec whole = {area, sizeof area};
  if (area_bytes == 0) {
    if (real_ptrace(PTRACE_GETREGSET, pid, (void *)NT_X86_XSTATE, &whole) < 0) return -1;
    area_bytes = whole.iov_len;
    memset(area, 0, area_bytes);
  }
  memcpy(area, given->iov_base, given->iov_len < area_bytes ? given->iov_len : area_bytes);
  whole.iov_len = area_bytes;
  return real_ptrace(PTRACE_SETREGSET, pid, (void *)NT_X86_XSTATE, &whole);
}

long ptrace(enum __ptrace_request request, ...) {
  va_list arguments;
  va_start(arguments, request);
  pid_t pid = va_arg(arguments, pid_t);
  void *address = va_arg(arguments, void *);
  void *data = va_arg(arguments, void *);
  va_end(arguments);
  if (request == PTRACE_SETREGSET && (uintptr_t)address == NT_X86_XSTATE) return set_whole_area(pid, data);
  return real_ptrace(request, pid, address, data);
}
