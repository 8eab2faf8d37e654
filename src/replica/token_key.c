/* A state that was built offline has no token key (kv/load.h): members that restore the same file
 * must get equal states, and a key that follows from the file might be guessed. So the first leader
 * chooses one. Until then no token is valid, and logins wait for it. */
#include "base/sha256.h"
#include "replica/internal.h"

static bool lacks_key(const struct replica *r) {
    static const uint8_t none[KV_TOKEN_KEY_BYTES];
    return r->told_auth.is_enabled && memcmp(r->told_auth.token_key, none, sizeof none) == 0;
}

/* Without a leader no key is coming, and a JSON Web Token or the dashboard's login needs none. */
bool replica__login_waits(const struct replica *r, const struct kv_request *request) {
    return request->operation == KV_AUTH_READ && request->auth.read == KV_AUTH_LOGIN &&
           lacks_key(r) && raft_status(r->raft)->leader != 0;
}

void replica__choose_token_key(struct replica *r) {
    const struct kv_identity *identity = &r->config.identity;
    raft_term term = raft_status(r->raft)->term;
    if (!lacks_key(r) || r->token_key_term == term)
        return;
    uint8_t key[KV_TOKEN_KEY_BYTES];
    struct sha256 hash;
    sha256_init(&hash);
    sha256_add(&hash, bytes_of_text("phalanx token key"));
    sha256_add(&hash, bytes_of(identity->secret.bytes, sizeof identity->secret.bytes));
    sha256_add(&hash, bytes_of(&identity->start_nonce, sizeof identity->start_nonce));
    sha256_finish(&hash, key);
    struct kv_request request = replica__own_command(r, KV_AUTH_CHANGE);
    request.auth.change = KV_AUTH_ENABLE;
    request.auth.token_key = bytes_of(key, sizeof key);
    if (replica__propose(r, &request, NULL) == STATUS_OK)
        r->token_key_term = term;
}
