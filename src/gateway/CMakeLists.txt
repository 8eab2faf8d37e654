phalanx_room(gateway ROOMS health ground admission rpc PRIVATE llhttp nghttp2 wslay ssl crypto)
