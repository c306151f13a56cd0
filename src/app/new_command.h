/* `vortex-lua new NAME`: a folder with a service, its test and the editor's settings. */
#ifndef VORTEX_APP_NEW_COMMAND_H
#define VORTEX_APP_NEW_COMMAND_H

/* argv[0] is "new". Returns the exit status. */
int app_new(int argc, char **argv);

#endif
