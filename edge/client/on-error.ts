// The `onError` of a work queue and of a subscription's receiver.

/** Whether `onError` throws or rejects, the other records in hand still have to be handled and acknowledged. */
export function tellError<Of>(
  options: { readonly onError?: (error: unknown, record: Of) => void },
  fault: unknown,
  record: Of,
): void {
  if (options.onError === undefined) return console.error(fault);
  const telling = new Promise((resolve) => resolve(options.onError!(fault, record)));
  telling.catch((thrown: unknown) => console.error(thrown, fault));
}

/** What a handler has thrown, for the node to keep. It may be anything, also what has no text. */
export function textOf(thrown: unknown): string {
  try {
    return String(thrown);
  } catch {
    return "a value that has no text";
  }
}
