phalanx_room(mirrors ROOMS kv ground PRIVATE json-c)
