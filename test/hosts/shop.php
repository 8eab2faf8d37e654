<?php
// The application of rollout_test.py under PHP-FPM. Each request uses the database, and a visitor's
// takes long enough for a restart to meet it.
$database = pg_connect(getenv("DATABASE_URL")) or exit(http_response_code(500));
if (basename($_SERVER["SCRIPT_FILENAME"]) === "health.php") {
    exit("ok\n");
}
$user = pg_fetch_result(pg_query($database, "SELECT session_user, pg_sleep(0.4)"), 0, 0);
echo gethostname(), " ", getenv("COLOR"), " ", $user;
