phalanx_room(gateway ROOMS ground rpc PRIVATE llhttp nghttp2 wslay ssl crypto)
