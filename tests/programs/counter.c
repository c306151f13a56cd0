/* A counter on one node, which survives a kill as the length of a file. With the argument "wrong", each start empties the file. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int number_behind(const char *line, const char *key)
{
  const char *at = strstr(line, key);
  return at != NULL ? (int)strtol(at + strlen(key), NULL, 10) : 0;
}

int main(int argc, char **argv)
{
  char line[4096], src[16], dest[16], type[16];
  FILE *file = fopen("counter", strcmp(argv[argc - 1], "wrong") == 0 ? "w" : "a");
  while (file != NULL && fgets(line, sizeof line, stdin) != NULL) {
    sscanf(line, "{\"id\":%*d,\"src\":\"%15[^\"]\",\"dest\":\"%15[^\"]", src, dest);
    sscanf(strstr(line, "\"type\":"), "\"type\":\"%15[^\"]", type);
    fprintf(file, "%*s", number_behind(line, "\"delta\":"), "");
    fflush(file);
    printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%d", dest, src, type,
           number_behind(line, "\"msg_id\":"));
    printf(strcmp(type, "read") == 0 ? ",\"value\":%ld}}\n" : "}}\n", ftell(file));
    fflush(stdout);
  }
  return 1;
}
