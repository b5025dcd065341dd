// The functions of an app and those of one's own in SQL cannot wait, though their types let most `async` ones pass.

/**
 * Gives back what such a function gave. Throws TypeError for a promise: it would be written as `{}`, match every filter and be
 * the key of one group; and a processor's record would be committed before its work is done.
 */
export function synchronous<T>(result: T | Promise<T>, giver = "function"): T {
  if (!(result instanceof Promise)) return result;
  // The caller deals with the error below. A rejection would end the process or the task.
  result.catch(() => undefined);
  throw new TypeError(`Cannot wait for a promise: the ${giver} must be synchronous`);
}
