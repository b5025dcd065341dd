// DIR/node.key: the node's private key (node-key.ts) as PKCS #8, readable by its owner alone.

import { createPrivateKey } from "node:crypto";
import { join } from "node:path";
import { newNodeKey, nodeKeyOf, type NodeKey } from "../node-key.ts";
import { readOrNull, writeSecret } from "./data-folder.ts";
import type { Log } from "./logs.ts";

/** The folder's key, made at the first call; a new one each time without a folder. The caller holds the folder's lock. */
export function openNodeKey(dir: string | null, log: Log): NodeKey {
  if (dir === null) return newNodeKey();
  const file = join(dir, "node.key");
  const text = readOrNull(file);
  const found = text === null ? null : parse(text);
  if (found !== null) return found;
  if (text !== null) log.write("warn", "The node's key is damaged: a new one is made", { file });
  const key = newNodeKey();
  writeSecret(file, key.privateKey.export({ type: "pkcs8", format: "pem" }));
  return key;
}

function parse(pem: string): NodeKey | null {
  try {
    const key = createPrivateKey(pem);
    return key.asymmetricKeyType === "ed25519" ? nodeKeyOf(key) : null;
  } catch {
    return null;
  }
}
