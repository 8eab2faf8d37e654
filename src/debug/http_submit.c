#include "debug/http_submit.h"

#include "debug/http_exchange.h"
#include "os/worker.h"

#include <civetweb.h>

#include <stdlib.h>
#include <sys/queue.h>

#define WAITING_MAX 32

struct submission {
    STAILQ_ENTRY(submission) link;
    struct mg_request_info request; /* points into `head` and `authorization` */
    char *head;
    char *authorization;
    struct node_viewer viewer;
    http_done *done;
    void *asker;
};

struct http_submissions {
    http_handler *on_request;
    void *context;
    struct worker worker;
    STAILQ_HEAD(, submission) waiting;
    size_t waiting_count;
};

static void submission_free(struct submission *submission) {
    free(submission->head);
    free(submission->authorization);
    free(submission);
}

/* Splits the head in place. civetweb's parser needs a connection. */
static bool split_head(struct submission *submission) {
    struct mg_request_info *request = &submission->request;
    char *rest = submission->head;
    char *line = strsep(&rest, "\r\n");
    request->request_method = strsep(&line, " ");
    char *target = strsep(&line, " ");
    request->local_uri = strsep(&target, "?");
    request->query_string = target;
    if (submission->authorization)
        request->http_headers[request->num_headers++] =
            (struct mg_header){"Authorization", submission->authorization};
    while (rest && request->num_headers < MG_MAX_HEADERS) {
        char *value = strsep(&rest, "\r\n");
        const char *name = strsep(&value, ":");
        if (value)
            request->http_headers[request->num_headers++] =
                (struct mg_header){name, value + strspn(value, " ")};
    }
    return request->local_uri && http__is_allowed(request);
}

static void serve(struct http_submissions *submissions, struct submission *submission) {
    struct http_exchange exchange = {.request = &submission->request,
                                     .viewer = &submission->viewer};
    struct http_output *output = &exchange.output;
    submissions->on_request(submissions->context, &exchange);
    CHECK(exchange.stream == NULL);
    submission->done(submission->asker,
                     bytes_of(output->data, output->is_broken ? 0 : output->len));
    free(output->data);
    submission_free(submission);
}

static void *run(void *context) {
    struct http_submissions *submissions = context;
    worker_lock(&submissions->worker);
    while (!submissions->worker.is_stopping || submissions->waiting_count > 0) {
        struct submission *submission = STAILQ_FIRST(&submissions->waiting);
        if (!submission) {
            worker_wait(&submissions->worker);
            continue;
        }
        STAILQ_REMOVE_HEAD(&submissions->waiting, link);
        submissions->waiting_count--;
        worker_unlock(&submissions->worker);
        serve(submissions, submission);
        worker_lock(&submissions->worker);
    }
    worker_unlock(&submissions->worker);
    return NULL;
}

static bool enqueue(struct http_submissions *submissions, struct submission *submission) {
    worker_lock(&submissions->worker);
    bool has_room = submissions->waiting_count < WAITING_MAX;
    if (has_room) {
        STAILQ_INSERT_TAIL(&submissions->waiting, submission, link);
        submissions->waiting_count++;
    }
    worker_unlock_and_wake(&submissions->worker);
    return has_room;
}

enum status http_submit(struct http_submissions *submissions, struct bytes head,
                        const char *authorization, const struct node_viewer *viewer,
                        http_done *done, void *asker) {
    if (head.len == 0 || head.len > HTTP_HEAD_BYTES_MAX)
        return STATUS_INVALID;
    struct submission *submission = calloc(1, sizeof *submission);
    CHECK(submission != NULL);
    submission->head = strndup((const char *)head.data, head.len);
    submission->authorization = authorization ? strdup(authorization) : NULL;
    submission->viewer = *viewer;
    submission->done = done;
    submission->asker = asker;
    bool is_valid = submission->head && split_head(submission);
    if (is_valid && enqueue(submissions, submission))
        return STATUS_OK;
    submission_free(submission);
    return is_valid ? STATUS_OVERLOAD : STATUS_INVALID;
}

struct http_submissions *http_submissions_new(http_handler *on_request, void *context) {
    struct http_submissions *submissions = calloc(1, sizeof *submissions);
    CHECK(submissions != NULL);
    submissions->on_request = on_request;
    submissions->context = context;
    STAILQ_INIT(&submissions->waiting);
    worker_start(&submissions->worker, "http-submitted", run, submissions);
    return submissions;
}

void http_submissions_free(struct http_submissions *submissions) {
    worker_stop(&submissions->worker);
    free(submissions);
}
