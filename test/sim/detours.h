/* Detours around broken links. The nodes run detour/detour.c, and this file is its surroundings,
 * as peers/relay.c is in the server. Pings and probes are lost with a cut or with their connection,
 * and wait while their receiver is frozen. */
#ifndef PHALANX_SIM_DETOURS_H
#define PHALANX_SIM_DETOURS_H

#include "detour/detour.h"

struct sim_node;
struct sim_message;

/* After sim_party_start(). */
void sim_detours_start(struct sim_node *node);

/* In each step, and when the next one is due on the node's clock. */
void sim_detours_tick(struct sim_node *node);
uint64_t sim_detours_deadline_ms(const struct sim_node *node);

/* A stamped message has arrived. False: it was passed on, or dropped. */
bool sim_detours_let_in(struct sim_node *node, const struct sim_message *message);

#endif
