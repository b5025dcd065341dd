// UUID v4 from the World's random bytes (RFC 9562), in canonical text form.

import type { World } from "../world.ts";
import { uuidText } from "../bytes/uuid-text.ts";

export function uuidV4(world: World): string {
  const bytes = world.randomBytes(16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40; // version 4
  bytes[8] = (bytes[8] & 0x3f) | 0x80; // variant 10
  return uuidText(bytes);
}
