// What people type for the user of an ACL, in the command and in the console: one name, or * for all.

/** A star at either end of a name, or before its provider. A certificate's subject has "=", and may be CN=*.example.com. */
const looksLikePattern = (name: string): boolean =>
  !name.includes("=") && /^\*.|.\*(@|$)/.test(name);

/** A certificate's subject has commas too, and "User:" before the whole says that it is one name. */
const looksLikeList = (typed: string): boolean =>
  /,\s*User:/.test(typed) || (typed.includes(",") && !/^User:|=/.test(typed));

/** Taken for a user's name, a denial for a group, a list or a pattern would protect nothing. Null: it is a name. */
export function aclUserFault(typed: string): string | null {
  if (/^group:/i.test(typed))
    return `There are no groups of users: add the ACL for each user. For a user called ${typed}, give User:${typed}`;
  if (looksLikeList(typed))
    return `An ACL has one user: add it for each. A single name with a comma needs "User:" before it`;
  if (/^user:/i.test(typed) && !typed.startsWith("User:"))
    return `The prefix must be "User:", or left out. For a user called ${typed}, give User:${typed}`;
  const name = typed.replace(/^User:/, "");
  if (name !== name.trim()) return `There is a space before or after the name in "${typed}"`;
  if (looksLikePattern(name))
    return `There are no patterns of users, such as ${typed}: add the ACL for each user, or for * alone`;
  return null;
}
