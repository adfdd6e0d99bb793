/* Uses ZooKeeper's C client, and prints the results for runChecks of clients_test.go. The arguments are the connect string and a path. */
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

#define OPEN &ZOO_OPEN_ACL_UNSAFE
#define CHECK(condition) if (!(condition)) return #condition

static char servers[512]; /* with the path as the root */
static sem_t called;
static int last_event, versions, disorder;

static zhandle_t *open_session(const clientid_t *id) {
    zhandle_t *z = zookeeper_init(servers, NULL, 40000, id, NULL, 0);
    while (zoo_state(z) != ZOO_CONNECTED_STATE && !is_unrecoverable(z)) usleep(10000);
    return z;
}

static int create(zhandle_t *z, const char *path, int mode) { return zoo_create(z, path, "0", 1, OPEN, mode, NULL, 0); }

static const char *nodes(zhandle_t *z) {
    char text[64];
    int size = sizeof text;
    struct Stat stat;
    struct String_vector names;
    CHECK(zoo_create(z, "/nodes", NULL, -1, OPEN, ZOO_PERSISTENT, NULL, 0) == ZOK);
    CHECK(zoo_get(z, "/nodes", 0, text, &size, &stat) == ZOK && size == -1);
    CHECK(create(z, "/nodes", ZOO_PERSISTENT) == ZNODEEXISTS);
    CHECK(zoo_create2(z, "/nodes/n-", "ab", 2, OPEN, ZOO_PERSISTENT_SEQUENTIAL, text, sizeof text, &stat) == ZOK);
    CHECK(strcmp(text, "/nodes/n-0000000000") == 0 && stat.dataLength == 2);
    CHECK(zoo_set(z, "/nodes", "1", 1, 7) == ZBADVERSION);
    CHECK(zoo_get_children2(z, "/nodes", 0, &names, &stat) == ZOK && names.count == 1 && stat.cversion == 1);
    CHECK(zoo_delete(z, "/nodes", -1) == ZNOTEMPTY);
    return NULL;
}

static const char *kinds(zhandle_t *z) {
    struct Stat stat;
    CHECK(create(z, "/container", ZOO_CONTAINER) == ZOK);
    CHECK(zoo_create2_ttl(z, "/container/ttl", "", 0, OPEN, ZOO_PERSISTENT_WITH_TTL, 3600000, NULL, 0, &stat) == ZOK);
    CHECK(zoo_exists(z, "/container", 0, &stat) == ZOK && stat.numChildren == 1);
    return NULL;
}

static const char *multi(zhandle_t *z) {
    zoo_op_t ops[2];
    zoo_op_result_t results[2];
    char path[64];
    zoo_create_op_init(&ops[0], "/multi", "", 0, OPEN, ZOO_PERSISTENT, path, sizeof path);
    zoo_check_op_init(&ops[1], "/multi", 7);
    CHECK(zoo_multi(z, 2, ops, results) == ZBADVERSION && results[0].err == ZOK && results[1].err == ZBADVERSION);
    zoo_check_op_init(&ops[1], "/multi", 0);
    CHECK(zoo_multi(z, 2, ops, results) == ZOK && zoo_exists(z, "/multi", 0, NULL) == ZOK);
    return NULL;
}

static void on_event(zhandle_t *z, int type, int state, const char *path, void *context) {
    if (type == ZOO_SESSION_EVENT) return;
    last_event = type;
    sem_post(&called);
}

static int next_event(void) {
    sem_wait(&called);
    return last_event;
}

static const char *watches(zhandle_t *z) {
    struct String_vector names;
    CHECK(zoo_wexists(z, "/watched", on_event, NULL, NULL) == ZNONODE);
    CHECK(create(z, "/watched", ZOO_PERSISTENT) == ZOK && next_event() == ZOO_CREATED_EVENT);
    CHECK(zoo_wget_children(z, "/watched", on_event, NULL, &names) == ZOK);
    CHECK(create(z, "/watched/a", ZOO_PERSISTENT) == ZOK && next_event() == ZOO_CHILD_EVENT);
    CHECK(zoo_wexists(z, "/watched", on_event, NULL, NULL) == ZOK);
    CHECK(zoo_remove_all_watches(z, "/watched", ZWATCHTYPE_DATA, 0) == ZOK);
    return NULL;
}

static void on_stat(int code, const struct Stat *stat, const void *context) {
    disorder |= code != ZOK || stat->version != ++versions;
    sem_post(&called);
}

static const char *pipeline(zhandle_t *z) {
    CHECK(create(z, "/pipeline", ZOO_PERSISTENT) == ZOK);
    for (int i = 0; i < 1000; i++) CHECK(zoo_aset(z, "/pipeline", "x", 1, i, on_stat, NULL) == ZOK);
    for (int i = 0; i < 1000; i++) sem_wait(&called);
    CHECK(!disorder);
    return NULL;
}

static const char *digest(zhandle_t *z) {
    zhandle_t *ann = open_session(NULL);
    struct ACL_vector acl;
    struct Stat stat;
    CHECK(zoo_add_auth(ann, "digest", "ann:secret", 10, NULL, NULL) == ZOK);
    CHECK(zoo_create(ann, "/private", "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_PERSISTENT, NULL, 0) == ZOK);
    CHECK(zoo_get_acl(ann, "/private", &acl, &stat) == ZOK && acl.count == 1 && strncmp(acl.data[0].id.id, "ann:", 4) == 0);
    CHECK(zoo_set(z, "/private", "x", 1, -1) == ZNOAUTH);
    return NULL;
}

static const char *session(zhandle_t *z) {
    zhandle_t *owner = open_session(NULL);
    clientid_t id = *zoo_client_id(owner);
    struct Stat stat;
    CHECK(create(owner, "/ephemeral", ZOO_EPHEMERAL) == ZOK);
    CHECK(zoo_wexists(z, "/ephemeral", on_event, NULL, &stat) == ZOK && stat.ephemeralOwner == id.client_id);
    zookeeper_close(owner);
    CHECK(next_event() == ZOO_DELETED_EVENT);
    CHECK(zoo_state(open_session(&id)) == ZOO_EXPIRED_SESSION_STATE);
    return NULL;
}

static void report(const char *name, const char *failed) {
    if (failed) printf("FAIL %s: %s\n", name, failed);
    else printf("ok %s\n", name);
    fflush(stdout);
}

#define RUN(check) report(#check, check(z))

int main(int argc, char **argv) {
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    sem_init(&called, 0, 0);
    snprintf(servers, sizeof servers, "%s", argv[1]);
    create(open_session(NULL), argv[2], ZOO_PERSISTENT);
    snprintf(servers, sizeof servers, "%s%s", argv[1], argv[2]);
    zhandle_t *z = open_session(NULL);
    RUN(nodes);
    RUN(kinds);
    RUN(multi);
    RUN(pipeline);
    RUN(digest);
    RUN(session);
    RUN(watches);
    puts("done");
    return 0;
}
