#ifndef TLS_JVM_H
#define TLS_JVM_H

/* The system properties by which Kafka's JVM finds proxies and default stores. `options` is a
 * command line such as the value of KAFKA_OPTS. All results are new strings. */

/* The options that this process's environment would give to Kafka's JVM. Never NULL. */
char *tls_jvm_options(void);
/* The last value of -Dname=VALUE, without quotes. NULL if there is none. */
char *tls_jvm_property(const char *options, const char *name);
/* The proxy for a URL with this scheme and host, as a URL. "" means none. NULL means that the
 * options do not say. */
char *tls_jvm_proxy(const char *options, const char *scheme, const char *host);

#endif
