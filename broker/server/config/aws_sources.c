/* Values from settings, AWS_* variables and AWS profiles, each with its origin for messages. */
#include <errno.h>

#include "broker/server/config/bucket_private.h"

enum { NAME_BYTES_MAX = 255 };

void srv_choice_refuse(struct srv_choice *x, char *why)
{
    if (x->why == NULL)
        x->why = why;
    else
        (void)kb_free(why);
}

struct srv_found srv_choice_keep(struct srv_choice *x, char *text, const char *where)
{
    struct srv_found f = {.where = where};
    if (text != NULL && text[0] != '\0')
        f.text = kb_arena_printf(&x->s->arena, "%s", text);
    (void)kb_free(text);
    return f;
}

static char *trimmed(const char *text)
{
    return text != NULL ? srv_trimmed(text, strlen(text)) : NULL;
}

struct srv_found srv_choice_setting(struct srv_choice *x, const char *key)
{
    return srv_choice_keep(x, trimmed(srv_config_text(x->c, key)), key);
}

struct srv_found srv_choice_variable(struct srv_choice *x, const char *name)
{
    char *const *all = x->c->environment;
    return srv_choice_keep(x, all != NULL ? trimmed(srv_config_variable(all, name)) : NULL, name);
}

struct srv_found srv_choice_profile(struct srv_choice *x, const char *profile, const char *key)
{
    struct srv_found f = {0};
    for (enum srv_aws_file i = 0; i < SRV_AWS_FILES && f.text == NULL; i++) {
        f = srv_choice_keep(x, srv_aws_profile_value(x->texts[i], i, profile, key), key);
        if (f.text != NULL && key != NULL)
            f.where = kb_arena_printf(&x->s->arena, "%s in the profile %s of %s", key, profile,
                                      x->s->identity.files[i]);
    }
    return f;
}

struct srv_found srv_choice_shared(struct srv_choice *x, const char *variable, const char *key)
{
    return srv_either(srv_choice_variable(x, variable), srv_choice_profile(x, x->profile, key));
}

static void read_file(struct srv_choice *x, enum srv_aws_file file, const char *variable,
                      const char *in_home)
{
    const char *home = srv_choice_variable(x, "HOME").text;
    const char *named = srv_choice_variable(x, variable).text;
    const char *path = named != NULL ? named : in_home;
    int error = 0;
    if (srv_starts_with(path, "~/"))
        path = home != NULL ? kb_arena_printf(&x->s->arena, "%s%s", home, path + 1) : NULL;
    x->s->identity.files[file] = path;
    x->texts[file] = srv_aws_file_read(x->c->host, path, &error);
    if (named != NULL && error != 0 && error != ENOENT)
        SRV_REFUSE(x, "cannot read %s, which %s names: %s", named, variable, strerror(error));
}

void srv_choice_read_files(struct srv_choice *x)
{
    struct srv_found own = srv_choice_setting(x, SRV_AWS_PROFILE_KEY);
    struct srv_found usual = srv_choice_variable(x, "AWS_PROFILE");
    struct srv_found older = srv_choice_variable(x, "AWS_DEFAULT_PROFILE");
    struct srv_found named = srv_either(own, srv_either(usual, older));
    read_file(x, SRV_AWS_CREDENTIALS, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
    read_file(x, SRV_AWS_CONFIG, "AWS_CONFIG_FILE", "~/.aws/config");
    if (own.text == NULL && usual.text != NULL && older.text != NULL &&
        strcmp(usual.text, older.text) != 0)
        SRV_REFUSE(x, "AWS_PROFILE and AWS_DEFAULT_PROFILE differ. Remove one of them");
    x->profile = named.text != NULL ? named.text : "default";
    if (strcmp(x->profile, "default") != 0 && srv_choice_profile(x, x->profile, NULL).text == NULL)
        x->missing_profile = named.where;
}

bool srv_found_is(struct srv_found f, const char *word)
{
    return f.text != NULL && strcasecmp(f.text, word) == 0;
}

bool srv_choice_is_name(const char *text)
{
    return text[strspn(text, SRV_NAME_CHARACTERS)] == '\0' && text[0] != '.' &&
           strlen(text) <= NAME_BYTES_MAX;
}

/* The text is not shown, since it may hold a password. */
struct srv_url srv_choice_origin(struct srv_choice *x, struct srv_found url)
{
    struct srv_url u = {0};
    if (strstr(url.text, "://") == NULL || !srv_url_parse(url.text, strlen(url.text), &u) ||
        u.host[0] == '\0' || u.host[strspn(u.host, SRV_NAME_CHARACTERS ":")] != '\0')
        SRV_REFUSE(x,
                   "%s must be https://HOST[:PORT] or http://HOST[:PORT], without a user or a path",
                   url.where);
    return u;
}
