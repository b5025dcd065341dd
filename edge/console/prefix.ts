// Where a proxy serves the node: "/log" for a page at /log/console/, and "" without one.
//
// Plain segments only: links that began with "//" would lead to another host.

export const prefix =
  /^(?:\/[\w.~-]+)*?(?=\/console\/)/.exec(globalThis.location?.pathname ?? "")?.[0] ?? "";
