// Where Kafka Connect's REST API lies on the HTTP door.

export const connectPath = "/compat/connect";
