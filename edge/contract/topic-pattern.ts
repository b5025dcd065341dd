// What people type for the topics of an ACL, in the command and in the console: a name, or a prefix with * at its end.

/** A subject counts as a topic: it may have a context in front, and Protobuf's imports are paths. */
const pattern = /^(?::\.[\w.-]+:)?(?:(?!\.\.?$)[\w.-]{1,249}|[\w./-]{0,248}(?:\.proto|\*))$/;

/** A denial that can match nothing would protect nothing. */
export const canMatchTopic = (typed: string): boolean => pattern.test(typed);
