phalanx_room(monitor ROOMS findings health ground PRIVATE curl)
