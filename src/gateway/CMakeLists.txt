phalanx_room(gateway ROOMS ground admission rpc PRIVATE llhttp nghttp2 wslay ssl crypto)
