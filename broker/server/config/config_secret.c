/* Files that hold one password. */
#include <errno.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"

#define SECRET_BYTES_MAX 4096

char *srv_config_read_secret(struct srv_config *c, const char *key, const char *path)
{
    struct kb_buf file = {0};
    char *secret = NULL;
    int error = srv_host_read(c->host, path, SECRET_BYTES_MAX, &file);
    const char *text = error == 0 ? (const char *)file.data : "";
    bool binary = strlen(text) != file.size;
    if (strncmp(text, "\xef\xbb\xbf", 3) == 0)
        text += 3;
    size_t size = strcspn(text, "\r\n");
    if (error == EFBIG)
        srv_config_error(c, "%s: %s is larger than %d bytes. It must hold only the password", key,
                         path, SECRET_BYTES_MAX);
    else if (error != 0)
        srv_config_error(c, "%s: cannot read %s: %s", key, path, strerror(error));
    else if (binary)
        srv_config_error(c, "%s: %s is UTF-16 or binary. Save it as UTF-8 text", key, path);
    else if (size == 0 || text[size + strspn(text + size, " \t\r\n")] != '\0')
        srv_config_error(c, "%s: %s must hold the password on its first and only line", key, path);
    else
        secret = kb_strndup(text, size);
    kb_buf_release(&file);
    return secret;
}
