// Subjects and their contexts.
//
//   orders-value          in the default context, "."
//   :.eu:orders-value     in the context ".eu"
//   :.eu:                 that context itself, for its config and mode; the default context itself is ""

import { fail } from "./errors.ts";
import { registryLimits } from "./limits.ts";

export const defaultContext = ".";
/** Holds no schemas, only the config and mode that every context falls back on. */
export const globalContext = ".__GLOBAL";

export function splitSubject(subject: string): { context: string; name: string } {
  if (!subject.startsWith(":.")) return { context: defaultContext, name: subject };
  const end = subject.indexOf(":", 1);
  if (end < 0) return { context: subject.slice(1), name: "" };
  return { context: subject.slice(1, end), name: subject.slice(end + 1) };
}

export const contextOf = (subject: string): string => splitSubject(subject).context;

/** The one spelling of a subject. `within` is its context unless it names its own. Idempotent, or a change would be
 *  authorized and decided under one name and folded under another. */
export function qualify(subject: string, within = defaultContext): string {
  const { context, name } = subject.startsWith(":.")
    ? splitSubject(unpadded(subject))
    : { context: within, name: subject };
  return context === defaultContext ? name : `:${context}:${name}`;
}

/** Without each ":.:" that stands before another context. No pattern: Bun's takes 300 ns for each, and gives up at a million. */
function unpadded(subject: string): string {
  let at = 0;
  while (subject.startsWith(":.::.", at)) at += 3;
  return subject.slice(at);
}

/** Whether `scope` is the subject or its context. */
export function isWithin(subject: string, scope: string): boolean {
  return subject === scope || qualify("", contextOf(subject)) === scope;
}

/** ":*:" before the prefix stands for every context. */
export function hasPrefix(subject: string, prefix: string): boolean {
  const { context, name } = splitSubject(subject);
  if (prefix.startsWith(":*:")) return name.startsWith(prefix.slice(3));
  const wanted = splitSubject(prefix);
  return context === wanted.context && name.startsWith(wanted.name);
}

/** Throws unless a config or mode may be stored under this name. */
export function checkScope(subject: string): void {
  const { subjectCharsMax } = registryLimits;
  if (subject.length > subjectCharsMax)
    fail(
      "invalid_subject",
      `A subject may have ${subjectCharsMax} characters, got ${subject.length}`,
    );
  const { name } = splitSubject(subject);
  if (/\p{Cc}|^:\*:/u.test(subject) || name === "__GLOBAL" || name === "__EMPTY")
    fail(
      "invalid_subject",
      `The subject ${JSON.stringify(subject)} is reserved or has a control character`,
    );
}

/** Throws unless schemas may be registered under this name. */
export function checkSubject(subject: string): void {
  checkScope(subject);
  const { context, name } = splitSubject(subject);
  if (name === "" || context === globalContext)
    fail("invalid_subject", `'${subject}' can hold a config and a mode, but no schemas`);
}
