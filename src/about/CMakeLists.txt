phalanx_room(about PRIVATE lmdb crypto)
