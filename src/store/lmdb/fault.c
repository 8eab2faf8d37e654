/* Reports when LMDB fails because of a damaged page. */
#include "store/lmdb/env.h"

#include <lmdb.h>

static store_damage_tell *teller;
static _Thread_local volatile int stores_entered;

void store_on_damage(store_damage_tell *tell) {
    teller = tell;
}

bool store_is_in_store(void) {
    return stores_entered > 0;
}

void store__store_enter(void) {
    stores_entered++;
}

void store__store_leave(void) {
    CHECK(stores_entered > 0);
    stores_entered--;
}

/* LMDB aborts once this returns. */
static void on_assertion(MDB_env *mdb, const char *what) {
    if (teller)
        teller(what, !store__library_is_at_fault(mdb));
}

void store__store_watch(struct MDB_env *mdb) {
    CHECK(mdb_env_set_assert(mdb, on_assertion) == 0); /* fails for NULL only */
}
