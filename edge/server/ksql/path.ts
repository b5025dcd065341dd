// Where ksqlDB's REST API lies on the HTTP door.

export const ksqlPath = "/compat/ksql";
