/* What only the statically linked program has (scripts/cmake/VortexStatic.cmake). It must load no shared library: that would bring a
 * second C library into the process, of whatever version the machine has. */
#include <nss.h>
#include <stddef.h>

/* The linker puts these in the place of the functions without the prefix. */
void *app_dlopen(const char *path, int flags) __asm__("__wrap_dlopen");
const char *app_dlerror(void) __asm__("__wrap_dlerror");
int app_gnutls_global_init(void) __asm__("__wrap_gnutls_global_init");
void app_gnutls_global_deinit(void) __asm__("__wrap_gnutls_global_deinit");

void *app_dlopen(const char *path, int flags)
{
  (void)path;
  (void)flags;
  return NULL;
}

/* Lua adds this text to the error of require() and package.loadlib(). */
const char *app_dlerror(void)
{
  return "this vortex-lua is linked statically and cannot load modules in C; the Debian package and a build from source can";
}

/* libmicrohttpd calls these two at its start and end. It needs the rest of GnuTLS for HTTPS alone, which is never turned on. */
int app_gnutls_global_init(void)
{
  return 0;
}

void app_gnutls_global_deinit(void)
{
}

/* /etc/nsswitch.conf may name sources that are shared libraries. `files` and `dns` are built into glibc since 2.34. */
__attribute__((constructor)) static void use_built_in_name_services(void)
{
  __nss_configure_lookup("hosts", "files dns");
  __nss_configure_lookup("services", "files");
  __nss_configure_lookup("protocols", "files");
  __nss_configure_lookup("passwd", "files");
  __nss_configure_lookup("group", "files");
}
