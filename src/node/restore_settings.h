/* Cluster settings (KV_SETTING) that concern restores. As part of the state, they reach every
 * member, snapshot and backup. */
#ifndef PHALANX_NODE_RESTORE_SETTINGS_H
#define PHALANX_NODE_RESTORE_SETTINGS_H

/* One byte: store_protections_summarize() for the leader's data directory. */
#define PROTECTIONS_SETTING "protections"

/* The fields of struct node_restore, each as a u64. */
#define RESTORE_SETTING "restore"

#endif
