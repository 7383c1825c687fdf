/* Prints the URLs that Kvorum chooses for the bucket argv[1], and contacts none of them.
 * tests/tiering/test_aws_choices.py compares them with botocore's. */
#include <stdio.h>
#include <unistd.h>

#include "broker/server/config/bucket_setting.h"
#include "proto/base/mem.h"

int main(int argc, char **argv)
{
    char *why = NULL;
    struct srv_bucket_setting *s = srv_bucket_setting_of(argv[1], environ, &why);
    if (s == NULL) {
        (void)puts(why);
        (void)kb_free(why);
        return 2;
    }
    (void)printf("%s://%s%s%s\n%s\n%s\n", s->endpoint.tls ? "https" : "http",
                 s->path_style ? "" : s->s3_name, s->path_style ? "" : ".", s->endpoint.host,
                 s->identity.sts.host, s->identity.url != NULL ? s->identity.url : "");
    (void)srv_bucket_setting_free(s);
    return 0;
}
