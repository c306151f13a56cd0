/* Programs read the clock through the vDSO (vdso(7)), without a system call. So each gets a vDSO of ours: a minimal ELF image, followed by
 * the page that it shares with the tracer. Statically linked programs find it, too, which LD_PRELOAD could not achieve. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <elf.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define CODE_AT       2048 /* offset in the image; the code knows it */
#define MAPPED_BYTES  (UINT64_C(2) * TRACER_PAGE_BYTES)
#define GATE_BYTES    12
#define SYSCALL_BYTES 2
#define VERSION_HASH  0x3ae75f6 /* the ELF hash of LINUX_2.6 */
#define USER_CS_64    0x33
#define NAMES         "\0linux-vdso.so.1\0LINUX_2.6\0__vdso_clock_gettime\0__vdso_gettimeofday"

/* Each reading advances the clock by 1 us, so that a loop on the clock ends. */
__asm__(".pushsection .rodata\n"
        ".globl vdso_code, vdso_clock_gettime, vdso_gettimeofday, vdso_code_end\n"
        "vdso_code:\n"
        ".Lcode:\n"
        "  syscall\n"        /* the kernel steps back to here to restart a call */
        "  mov %rax, %rdi\n" /* the gate of thread_call */
        "  mov $39, %eax\n"  /* getpid */
        "  syscall\n"
        ".Lread:\n" /* the clock %edi as %rax seconds and %rdx nanoseconds; sets the carry flag if the tracer has to be asked */
        "  lea .Lcode+2048(%rip), %r8\n"
        "  mov (%r8), %rax\n"
        "  add $1000, %rax\n"
        "  cmp %rax, 8(%r8)\n"
        "  jc 2f\n"
        "  mov %rax, (%r8)\n"
        "  mov $0x21, %ecx\n" /* the wall clocks */
        "  bt %edi, %ecx\n"
        "  jnc 1f\n"
        "  add 16(%r8), %rax\n"
        "1:xor %edx, %edx\n"
        "  mov $1000000000, %ecx\n"
        "  div %rcx\n"
        "  clc\n"
        "2:ret\n"
        "vdso_clock_gettime:\n"
        "  cmp $7, %edi\n"
        "  ja 1f\n"
        "  mov $0x0c, %ecx\n" /* the clocks of processor time */
        "  bt %edi, %ecx\n"
        "  jc 1f\n"
        "  call .Lread\n"
        "  jc 1f\n"
        "  mov %rax, (%rsi)\n"
        "  mov %rdx, 8(%rsi)\n"
        "  xor %eax, %eax\n"
        "  ret\n"
        "1:mov $228, %eax\n"
        "  syscall\n"
        "  ret\n"
        "vdso_gettimeofday:\n" /* Go would use the kernel's vsyscall page without it */
        "  mov $96, %eax\n"
        "  syscall\n"
        "  ret\n"
        "vdso_code_end:\n"
        ".popsection\n");
extern const char vdso_code[], vdso_clock_gettime[], vdso_gettimeofday[], vdso_code_end[];

struct image {
  Elf64_Ehdr header;
  Elf64_Phdr segments[2];
  Elf64_Dyn dynamic[9];
  Elf64_Sym symbols[3];
  Elf64_Word hash[6];
  Elf64_Verdef version; /* optional in ELF, but Go crashes without it */
  Elf64_Verdaux version_name;
  Elf64_Versym versions[3];
  char names[sizeof NAMES];
};

static size_t code_offset(const char *label)
{
  return (uintptr_t)label - (uintptr_t)vdso_code;
}

static Elf64_Word name_offset(const char *name)
{
  static const char names[] = NAMES;
  return (Elf64_Word)((const char *)memmem(names, sizeof names, name, strlen(name)) - names);
}

static Elf64_Sym symbol(const char *name, const char *label)
{
  return (Elf64_Sym){.st_name = name_offset(name),
                     .st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC),
                     .st_shndx = 1,
                     .st_value = CODE_AT + code_offset(label)};
}

static bool write_image(int fd)
{
  const size_t dynamic = offsetof(struct image, dynamic);
  const struct image image = {
      .header = {.e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
                 .e_type = ET_DYN,
                 .e_machine = EM_X86_64,
                 .e_version = EV_CURRENT,
                 .e_phoff = offsetof(struct image, segments),
                 .e_ehsize = sizeof(Elf64_Ehdr),
                 .e_phentsize = sizeof(Elf64_Phdr),
                 .e_phnum = 2},
      .segments = {{PT_LOAD, PF_R | PF_X, 0, 0, 0, TRACER_PAGE_BYTES, TRACER_PAGE_BYTES, TRACER_PAGE_BYTES},
                   {PT_DYNAMIC, PF_R, dynamic, dynamic, dynamic, sizeof image.dynamic, sizeof image.dynamic, 8}},
      .dynamic = {{DT_SONAME, {1}},
                  {DT_HASH, {offsetof(struct image, hash)}},
                  {DT_SYMTAB, {offsetof(struct image, symbols)}},
                  {DT_SYMENT, {sizeof(Elf64_Sym)}},
                  {DT_STRTAB, {offsetof(struct image, names)}},
                  {DT_VERDEF, {offsetof(struct image, version)}},
                  {DT_VERSYM, {offsetof(struct image, versions)}},
                  {DT_STRSZ, {sizeof NAMES}}},
      .symbols = {{0}, symbol("__vdso_clock_gettime", vdso_clock_gettime), symbol("__vdso_gettimeofday", vdso_gettimeofday)},
      .hash = {1, 3, 1, 0, 2, 0}, /* one bucket, whose chain has both symbols */
      .version = {.vd_version = VER_DEF_CURRENT, .vd_ndx = 2, .vd_cnt = 1, .vd_hash = VERSION_HASH, .vd_aux = sizeof(Elf64_Verdef)},
      .version_name = {.vda_name = name_offset("LINUX_2.6")},
      .versions = {0, 2, 2},
      .names = NAMES,
  };
  return ftruncate(fd, MAPPED_BYTES) == 0 && pwrite(fd, &image, sizeof image, 0) > 0 &&
         pwrite(fd, vdso_code, code_offset(vdso_code_end), CODE_AT) > 0;
}

bool vdso_create(struct tracer *tr)
{
  tr->vdso_fd = memfd_create("vdso", MFD_CLOEXEC);
  if (tr->vdso_fd < 0 || !write_image(tr->vdso_fd)) {
    return false;
  }
  void *page = mmap(NULL, TRACER_PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, tr->vdso_fd, TRACER_PAGE_BYTES);
  if (page == MAP_FAILED) {
    return false;
  }
  tr->page = page;
  tr->page->long_ago.it_value.tv_nsec = 1;
  return true;
}

/* The program opens the image by its path: a wrapper would close a descriptor that it inherited. */
static bool map_image(struct thread *t)
{
  char path[48] = "";
  snprintf(path, sizeof path, "/proc/%d/fd/%d", getpid(), t->tracer->vdso_fd);
  uint64_t path_at = t->regs.rsp - sizeof path;
  thread_write(t, path_at, path, sizeof path);
  int64_t fd = THREAD_CALL(t, SYS_open, path_at, O_RDWR);
  int64_t at = fd < 0 ? fd : THREAD_CALL(t, SYS_mmap, 0, MAPPED_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd);
  int64_t result = at < 0 ? at : THREAD_CALL(t, SYS_mprotect, at, TRACER_PAGE_BYTES, PROT_READ | PROT_EXEC);
  THREAD_CALL(t, SYS_close, fd);
  thread_write(t, path_at, memset(path, 0, sizeof path), sizeof path);
  t->vdso = (uint64_t)at;
  t->gate = t->vdso + CODE_AT + SYSCALL_BYTES;
  errno = (int)-result;
  return result == 0;
}

/* The stack holds argc, the arguments, the environment, and then the auxiliary vector (getauxval(3)). */
static void change_auxiliary_vector(struct thread *t)
{
  uint64_t at = t->regs.rsp + 8;
  for (uint64_t word, ends = 0; ends < 2 && thread_read(t, at, &word, sizeof word); at += sizeof word) {
    ends += word == 0;
  }
  for (uint64_t entry[2]; thread_read(t, at, entry, sizeof entry) && entry[0] != AT_NULL; at += sizeof entry) {
    if (entry[0] == AT_SYSINFO_EHDR) {
      thread_write(t, at + 8, &t->vdso, sizeof t->vdso);
    } else if (entry[0] == AT_RANDOM) {
      calls_fill_random(t, entry[1], 16);
    }
  }
}

/* Until the image is mapped, a copy of the gate lies over the program's first instructions. */
bool vdso_install(struct thread *t)
{
  const struct user_regs_struct entry = t->regs;
  char code[GATE_BYTES];
  errno = ENOEXEC;
  if (entry.cs != USER_CS_64 || !thread_read(t, entry.rip, code, sizeof code) || !thread_write(t, entry.rip, vdso_code, sizeof code)) {
    return false;
  }
  uint64_t mask = thread_block_signals(t, UINT64_MAX);
  t->gate = t->regs.rip += SYSCALL_BYTES;
  t->regs_changed = true;
  while (t->state != THREAD_DEAD && t->regs.rip != entry.rip + GATE_BYTES) {
    thread_continue(t);
  }
  if (!map_image(t)) {
    return false;
  }
  thread_block_signals(t, mask);
  t->regs = entry;
  thread_return(t, 0);
  change_auxiliary_vector(t);
  return thread_write(t, entry.rip, code, sizeof code);
}
#endif
