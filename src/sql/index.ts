// rivulet/sql: what a function of one's own is written with.

export { defineFunction } from "./functions/define.ts";
export type { UserAggregate, UserFunction } from "./functions/define.ts";
