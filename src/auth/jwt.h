/* JSON Web Tokens (RFC 7519), signed with a key that others may have, too: RSA, an elliptic curve,
 * or Ed25519. The key decides which algorithms of RFC 7518 a token may name. Private to the
 * room. */
#ifndef PHALANX_AUTH_JWT_H
#define PHALANX_AUTH_JWT_H

#include "auth/auth.h"

struct auth__jwt;

/* The cluster's signing key, as far as it concerns these tokens: they end when it is rotated. */
struct auth__rotation {
    uint64_t key_id; /* a token with the claim "key_id" needs this one */
    uint64_t at_s;   /* unless 0, any other token needs an "iat" that is not older */
};

/* As auth_use_jwt(). */
enum status auth__jwt_new(const char *path, const char **ret_problem, struct auth__jwt **ret_jwt);
void auth__jwt_free(struct auth__jwt *jwt);

/* Whether a text looks like one: three parts with dots between them. */
bool auth__jwt_is(struct bytes token);

/* STATUS_INVALID  its time is over, the key has not signed it, it names no user, a claim is
 *                 malformed, or it is older than the rotation. */
enum status auth__jwt_read(const struct auth__jwt *jwt, const struct auth__rotation *rotation,
                           struct bytes token, uint64_t now_s, struct auth_login *ret_login);

/* A token for a user who has logged in. False: the key only verifies, or the name does not fit
 * one. */
MUST_USE bool auth__jwt_make(const struct auth__jwt *jwt, const struct auth__rotation *rotation,
                             struct bytes user, int64_t revision, uint64_t end_s,
                             char ret_token[static AUTH_TOKEN_BYTES_MAX]);

#endif
