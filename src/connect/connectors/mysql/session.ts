// What every session with MySQL or MariaDB sets, whatever the server's defaults and its init_connect say.

/** For SET. Else signs become "?", a reader stays in its first view for ever, and results are cut short. */
export const session = `NAMES utf8mb4 COLLATE utf8mb4_general_ci, time_zone = '+00:00', autocommit = 1,
  completion_type = 'NO_CHAIN', sql_select_limit = 18446744073709551615`;
