#ifndef API_REPLICA_DIRS_H
#define API_REPLICA_DIRS_H

/* Requests that put replicas into other log directories: AlterReplicaLogDirs, and Kvorum's own
 * request behind `kvorum dir remove`. */

struct node_request;

void api_alter_log_dirs(struct node_request *rq);
void api_alter_log_dirs_fail(struct node_request *rq, int error, const char *text);
void api_remove_log_dir(struct node_request *rq);

#endif
