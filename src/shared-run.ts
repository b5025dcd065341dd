// Work that many ask for at once and one run answers.

/** Each call is answered by a run that began after it. One run is under way, and one follows for all who came meanwhile. */
export function sharedRun<T>(run: () => Promise<T>): () => Promise<T> {
  let underWay: Promise<unknown> = Promise.resolve();
  let following: Promise<T> | null = null;
  return () =>
    (following ??= underWay.then(() => {
      following = null;
      const outcome = run();
      underWay = outcome.catch(() => undefined);
      return outcome;
    }));
}
