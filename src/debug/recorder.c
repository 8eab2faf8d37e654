#include "debug/recorder.h"

#include "base/wire.h"
#include "debug/history_file.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/worker.h"

#include <stdio.h>
#include <stdlib.h>

/* How long the saver waits after a write that failed, and how often the log tells. */
#define RETRY_MS 60000
#define FAILED_LOG_MS ((uint64_t)3600 * 1000)

/* Without a leader, the state is checked this often, so that an outage has exact times. */
#define LEADERLESS_CHECK_MS 250

_Static_assert(TIMELINE_RECORD_BYTES_MAX <= SERIES_NOTE_BYTES_MAX, "an event fits");

struct recorder {
    struct debug_server_config config;
    struct hub *hub;
    pthread_mutex_t mutex;
    struct series *series;         /* under the mutex, as are the next three */
    struct node_findings findings; /* of the last sample */
    uint64_t findings_at_ms;
    struct incidents_contacts contacts; /* only the sampler writes them */

    struct worker sampler;
    struct node_report report; /* the sampler's own, as all up to the saver */
    struct incidents_sighting sighting;
    struct series_sample sample;
    uint64_t sample_due_ms;
    uint64_t load_due_ms;          /* when the next load is to be kept */
    struct incidents_change state; /* the last one recorded, and when it was last seen */
    bool has_new_contacts;         /* the last recorded state lists other members */
    uint64_t ran_until_ms;         /* the last sample of the previous process; 0: there is none */
    uint64_t event_number;         /* events of the timeline up to here are in the series */

    struct worker saver;
    struct history_file file; /* the saver's own, as the next one */
    struct series_piece piece;
};

static void lock(struct recorder *recorder) {
    CHECK(pthread_mutex_lock(&recorder->mutex) == 0);
}

static void unlock(struct recorder *recorder) {
    CHECK(pthread_mutex_unlock(&recorder->mutex) == 0);
}

/* ---- The sampler --------------------------------------------------------------------------- */

/* The contacts follow the state in its note, so that a restart does not forget who was absent. */
static void record_state(struct recorder *recorder, enum incidents_state state, uint64_t at_ms) {
    uint8_t note[16 + sizeof recorder->contacts];
    bool is_new = state != recorder->state.state || recorder->has_new_contacts;
    if (recorder->state.state == INCIDENTS_UNKNOWN && state != INCIDENTS_SERVING)
        return; /* waiting for the first leader is no outage */
    recorder->state = (struct incidents_change){at_ms, state};
    if (!is_new)
        return;
    struct wire_writer w = wire_writer_of(note, sizeof note);
    testimony_put_change(&w, recorder->state);
    testimony_put_contacts(&w, &recorder->contacts);
    recorder->has_new_contacts = false;
    lock(recorder);
    series_add_note(recorder->series, SERIES_STATES, bytes_of(note, w.len));
    unlock(recorder);
}

static void take_contacts(struct recorder *recorder) {
    lock(recorder);
    recorder->has_new_contacts |=
        incidents_contacts_update(&recorder->contacts, &recorder->report, recorder->ran_until_ms);
    unlock(recorder);
}

static void take_state(struct recorder *recorder, const struct node_status *status) {
    struct incidents_change states[2];
    size_t count = incidents_states_of(&recorder->sighting, status, &recorder->report, states);
    if (count > 0 && status->voter_count > 0) /* otherwise the report does not list the members */
        take_contacts(recorder);
    for (size_t i = 0; i < count; i++)
        record_state(recorder, states[i].state, states[i].at_ms);
}

static void take_sample(struct recorder *recorder, const struct node_status *status) {
    series_sample_of(status, &recorder->report, &recorder->sample);
    lock(recorder);
    series_add(recorder->series, &recorder->sample);
    unlock(recorder);
}

/* The time of the report, then JSON. */
struct note {
    uint8_t data[SERIES_NOTE_BYTES_MAX];
    size_t head;
    struct text_writer w;
};

static void begin_note(struct note *note, uint64_t at_ms) {
    struct wire_writer at = wire_writer_of(note->data, sizeof note->data);
    wire_put_u64(&at, at_ms);
    note->head = at.len;
    note->w = text_writer_of((char *)note->data + at.len, sizeof note->data - at.len);
}

static void add_note(struct recorder *recorder, enum series_notes kind, const struct note *note) {
    CHECK(!note->w.is_cut);
    lock(recorder);
    series_add_note(recorder->series, kind, bytes_of(note->data, note->head + note->w.len));
    unlock(recorder);
}

/* What clients did, at the end of each window. */
static void take_load(struct recorder *recorder) {
    struct note note;
    if (clock_ms() < recorder->load_due_ms)
        return;
    recorder->load_due_ms = clock_ms() + NODE_LOAD_WINDOW_MS;
    begin_note(&note, recorder->report.unix_ms);
    debug__print_past_load(&recorder->report, &note.w);
    add_note(recorder, SERIES_LOADS, &note);
}

static void add_past_finding(struct recorder *recorder, const struct node_finding *finding,
                             uint64_t at_ms) {
    struct note note;
    begin_note(&note, at_ms);
    debug__print_past_finding(finding, at_ms, &note.w);
    add_note(recorder, SERIES_FINDINGS, &note);
}

/* What was wrong until now, and no longer is. A finding's ages count from its own report. */
static void take_findings(struct recorder *recorder, const struct node_findings *now) {
    for (size_t i = 0; i < recorder->findings.count; i++) {
        const struct node_finding *before = &recorder->findings.list[i];
        if (!node_findings_have(now, before))
            add_past_finding(recorder, before, recorder->findings_at_ms);
    }
    lock(recorder);
    recorder->findings = *now;
    recorder->findings_at_ms = recorder->report.unix_ms;
    unlock(recorder);
}

static void take_report(struct recorder *recorder) {
    struct node_status status;
    recorder->config.read_status(recorder->config.context, &status);
    recorder->config.read_report(recorder->config.context, &recorder->report);
    if (recorder->report.unix_ms == 0)
        return; /* there is none yet */
    take_state(recorder, &status);
    take_findings(recorder, &recorder->report.findings);
    if (clock_ms() < recorder->sample_due_ms)
        return;
    recorder->sample_due_ms = clock_ms() + SERIES_SAMPLE_MS - LEADERLESS_CHECK_MS / 2;
    take_sample(recorder, &status);
    take_load(recorder);
}

static void take_events(struct recorder *recorder) {
    uint8_t record[TIMELINE_RECORD_BYTES_MAX];
    struct timeline_event event;
    while (hub_read(recorder->hub, recorder->event_number, &event)) {
        size_t len = timeline_encode(&event, record);
        lock(recorder);
        series_add_note(recorder->series, SERIES_EVENTS, bytes_of(record, len));
        unlock(recorder);
        recorder->event_number = event.number;
    }
}

static uint64_t pause_ms(const struct recorder *recorder) {
    enum incidents_state state = recorder->state.state;
    return state == INCIDENTS_DOWN || state == INCIDENTS_LEADERLESS ? LEADERLESS_CHECK_MS
                                                                    : INCIDENTS_LOOK_MS;
}

static void *run_sampler(void *context) {
    struct recorder *recorder = context;
    while (worker_sleep(&recorder->sampler, pause_ms(recorder))) {
        take_report(recorder);
        take_events(recorder);
    }
    record_state(recorder, INCIDENTS_DOWN,
                 incidents_ran_until_ms(&recorder->sighting, clock_unix_ms()));
    take_findings(recorder, &(struct node_findings){0}); /* others will tell how they end */
    take_events(recorder);                               /* of the stop */
    return NULL;
}

/* ---- Failovers ----------------------------------------------------------------------------- */

void recorder_add_failover(struct recorder *recorder, const struct incidents_fact *failover,
                           const char *id) {
    if (hub_cursor_after(recorder->hub, id).event_number != 0)
        return;
    struct timeline_event event = {.unix_ms = failover->until_ms,
                                   .level = DEBUG_ERROR,
                                   .kind = "failover"};
    snprintf(event.id, sizeof event.id, "%s", id);
    snprintf(event.text, sizeof event.text, "%s", failover->text);
    hub_tell(recorder->hub, &event);

    struct node_finding finding = {.severity = failover->severity,
                                   .is_effect = failover->is_effect,
                                   .for_ms = failover->until_ms - failover->from_ms};
    snprintf(finding.name, sizeof finding.name, "%s", failover->name);
    snprintf(finding.about, sizeof finding.about, "%s", failover->about);
    snprintf(finding.section, sizeof finding.section, "%s", failover->section);
    snprintf(finding.past, sizeof finding.past, "%s", failover->text);
    add_past_finding(recorder, &finding, failover->until_ms);
}

/* ---- The saver: a thread of its own, as a disk may hang ------------------------------------ */

static bool take_piece(struct recorder *recorder) {
    lock(recorder);
    bool has_piece = series_take_piece(recorder->series, &recorder->piece);
    unlock(recorder);
    return has_piece;
}

static void give_up(struct recorder *recorder, enum status status) {
    log_every(FAILED_LOG_MS, LOG_LEVEL_WARN,
              "cannot save the metric history: a restart would lose it",
              log_text("file", recorder->file.path), log_status("status", status));
    lock(recorder);
    series_renew(recorder->series);
    unlock(recorder);
}

static enum status save(struct recorder *recorder) {
    enum status status = STATUS_OK;
    while (status == STATUS_OK && take_piece(recorder))
        status = history_file_write(&recorder->file, &recorder->piece);
    if (status != STATUS_OK)
        give_up(recorder, status);
    return status;
}

static void *run_saver(void *context) {
    struct recorder *recorder = context;
    uint64_t wait_ms = SERIES_SAMPLE_MS;
    while (worker_sleep(&recorder->saver, wait_ms))
        wait_ms = save(recorder) == STATUS_OK ? SERIES_SAMPLE_MS : RETRY_MS;
    (void)save(recorder); /* it logs */
    return NULL;
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static void resume_event(void *context, struct bytes bytes) {
    struct recorder *recorder = context;
    struct timeline_event event;
    if (!timeline_decode(bytes, &event))
        return;
    hub_tell(recorder->hub, &event);
    recorder->event_number++;
}

static void resume_state(void *context, struct bytes bytes) {
    struct recorder *recorder = context;
    struct wire_reader r = wire_reader_of(bytes);
    recorder->state = testimony_get_change(&r);
    testimony_get_contacts(&r, 0, &recorder->contacts);
}

/* A process that was killed ran about one sample longer than its file tells. */
static void resume_states(struct recorder *recorder) {
    series_each_note(recorder->series, SERIES_STATES, resume_state, recorder);
    recorder->ran_until_ms = series_newest_ms(recorder->series);
    uint64_t at_ms = least(recorder->ran_until_ms + SERIES_SAMPLE_MS, clock_unix_ms());
    record_state(recorder, INCIDENTS_DOWN,
                 at_ms > recorder->state.at_ms ? at_ms : recorder->state.at_ms);
}

static bool is_saved(const struct recorder *recorder) {
    return recorder->file.path[0] != '\0';
}

struct recorder *recorder_new(const struct debug_server_config *config, struct hub *hub) {
    struct recorder *recorder = calloc(1, sizeof *recorder);
    struct series *series = series_new();
    if (!recorder || !series) {
        free(recorder);
        series_free(series);
        return NULL;
    }
    recorder->config = *config;
    recorder->hub = hub;
    recorder->series = series;
    CHECK(pthread_mutex_init(&recorder->mutex, NULL) == 0);
    history_file_init(&recorder->file, config->history_path);
    history_file_load(&recorder->file, series);
    series_each_note(series, SERIES_EVENTS, resume_event, recorder);
    resume_states(recorder);
    recorder->load_due_ms = clock_ms() + NODE_LOAD_WINDOW_MS;
    worker_start(&recorder->sampler, "history", run_sampler, recorder);
    if (is_saved(recorder))
        worker_start(&recorder->saver, "history saver", run_saver, recorder);
    return recorder;
}

void recorder_free(struct recorder *recorder) {
    if (!recorder)
        return;
    worker_stop(&recorder->sampler);
    if (is_saved(recorder))
        worker_stop(&recorder->saver); /* it saves the last samples too */
    history_file_close(&recorder->file);
    series_free(recorder->series);
    CHECK(pthread_mutex_destroy(&recorder->mutex) == 0);
    free(recorder);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void read_event(void *context, struct bytes bytes) {
    struct debug_history *history = context;
    struct timeline_event event;
    if (timeline_decode(bytes, &event) && event.unix_ms >= history->range.from_ms &&
        event.unix_ms <= history->range.until_ms)
        timeline_add(&history->timeline, &event);
}

static void add_text(struct debug_notes *notes, struct bytes text) {
    struct text_writer w = text_writer_of(notes->text, sizeof notes->text);
    w.len = notes->len;
    text_put(&w, w.len > 0 ? "," : "");
    text_put_bytes(&w, text);
    CHECK(!w.is_cut);
    notes->len = w.len;
}

/* It is about the window before it. */
static void read_load(void *context, struct bytes bytes) {
    struct debug_history *history = context;
    struct wire_reader r = wire_reader_of(bytes);
    uint64_t at_ms = wire_get_u64(&r);
    if (at_ms >= history->range.from_ms && at_ms <= history->range.until_ms + NODE_LOAD_WINDOW_MS)
        add_text(&history->loads, bytes_of(r.data, r.len));
}

/* It ended at that time, or a little earlier. */
static void read_finding(void *context, struct bytes bytes) {
    struct debug_history *history = context;
    struct wire_reader r = wire_reader_of(bytes);
    if (wire_get_u64(&r) >= history->range.from_ms)
        add_text(&history->findings, bytes_of(r.data, r.len));
}

void recorder_read(struct recorder *recorder, struct debug_history *history) {
    lock(recorder);
    history->count = series_read(recorder->series, &history->range, history->samples);
    history->oldest_ms = series_oldest_ms(recorder->series);
    series_each_note(recorder->series, SERIES_EVENTS, read_event, history);
    series_each_note(recorder->series, SERIES_LOADS, read_load, history);
    series_each_note(recorder->series, SERIES_FINDINGS, read_finding, history);
    unlock(recorder);
}

/* ---- Testifying ---------------------------------------------------------------------------- */

struct hearing {
    uint64_t from_ms;
    uint64_t until_ms;
    struct testimony *testimony;
};

/* A note repeats the state if only the contacts have changed. */
static void tell_state(void *context, struct bytes bytes) {
    struct testimony *t = context;
    struct wire_reader r = wire_reader_of(bytes);
    const struct incidents_change change = testimony_get_change(&r);
    if (t->change_count == 0 || t->changes[t->change_count - 1].state != change.state)
        testimony_add_change(t, change);
}

static void tell_past_finding(void *context, struct bytes bytes) {
    const struct hearing *hearing = context;
    struct wire_reader r = wire_reader_of(bytes);
    struct incidents_fact fact;
    if (wire_get_u64(&r) >= hearing->from_ms &&
        testimony_parse_fact(bytes_of(r.data, r.len), &fact) && fact.from_ms <= hearing->until_ms)
        testimony_add_fact(hearing->testimony, &fact);
}

static void tell_finding(const struct node_finding *finding, uint64_t at_ms,
                         struct testimony *testimony) {
    uint64_t until_ms = at_ms - finding->over_ms;
    struct incidents_fact fact = {.severity = finding->severity,
                                  .is_effect = finding->is_effect,
                                  .from_ms = until_ms - finding->for_ms,
                                  .until_ms = finding->over_ms > 0 ? until_ms : INCIDENTS_ONGOING};
    snprintf(fact.name, sizeof fact.name, "%s", finding->name);
    snprintf(fact.about, sizeof fact.about, "%s", finding->about);
    snprintf(fact.section, sizeof fact.section, "%s", finding->section);
    snprintf(fact.text, sizeof fact.text, "%s", finding->past);
    testimony_add_fact(testimony, &fact);
}

void recorder_testify(struct recorder *recorder, uint64_t from_ms, uint64_t until_ms,
                      struct testimony *testimony) {
    struct hearing hearing = {from_ms, until_ms, testimony};
    lock(recorder);
    series_each_note(recorder->series, SERIES_STATES, tell_state, testimony);
    series_each_note(recorder->series, SERIES_FINDINGS, tell_past_finding, &hearing);
    for (size_t i = 0; i < recorder->findings.count; i++)
        tell_finding(&recorder->findings.list[i], recorder->findings_at_ms, testimony);
    testimony->contacts = recorder->contacts;
    unlock(recorder);
}
