// An app's functions cannot wait, though their types let most `async` ones pass.

/**
 * Gives back what an app's function gave. Throws TypeError for a promise: it would be written as `{}`, match every filter and be
 * the key of one group; and a processor's record would be committed before its work is done.
 */
export function synchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  // The record fails by the error below, and `onError` decides. A rejection would end the process.
  result.catch(() => undefined);
  throw new TypeError("Cannot wait for a promise: the functions of an app must be synchronous");
}
