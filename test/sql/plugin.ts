// A plugin file, as a user would write one.

import { defineFunction } from "../../src/sql/functions/define.ts";

export const shout = defineFunction({
  name: "shout",
  args: ["text STRING"],
  returns: "STRING",
  call: (text: string | null) => text && `${text.toUpperCase()}!`,
});
