// What one set of ACLs allows. The order is that of Kafka's StandardAuthorizer: a super user, any DENY, any ALLOW, else no.
//
// It differs from Kafka's in two ways: an ALLOW for User:* does not include User:ANONYMOUS, and the node's own topics and
// transactional ids are allowed only by their literal name.
//
// Promise: pure; answers are cached, bounded, by principal, action and resource, and by host where a rule of the
// principal names one. Cost of a cached answer: three map look-ups. Left to others: making a new matcher when ACLs change.

import { anonymous, type Action, type Caller, type ResourceType } from "../authorize.ts";
import { ownText } from "../bytes/unicode.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { isInternalId } from "../transactions/internal-ids.ts";
import { aclText, clusterName, type Acl } from "./acls.ts";
import { canonicalHost } from "../hosts.ts";
import { everyUser, isSuperUser } from "./principals.ts";
import { GarbledSubjects, mayBeOfProvider, respellSubject } from "./subject-spelling.ts";

export interface Decision {
  readonly allowed: boolean;
  /** What decided, for the audit log. */
  readonly rule: string;
  /** The audit log's last minute that has a line for it, so that a repeated answer costs it one comparison. */
  auditedIn: number;
}

type Who = Pick<Caller, "principal" | "host">;

/** A resource that ACLs can name. */
export interface Target {
  readonly type: ResourceType;
  readonly name?: string;
}

/** When so many are cached, all are forgotten. */
const answersMax = 100_000;
/** Callers choose names, so longer ones are not kept. */
const cachedNameCharsMax = 255;

/** An ALLOW of one of these allows the action too. A DENY implies nothing. */
export const impliedBy: Partial<Record<Action, readonly Acl["operation"][]>> = {
  describe: ["read", "write", "delete", "alter"],
  describe_configs: ["alter_configs"],
};

interface Answer extends Decision {
  readonly action: Action;
  readonly type: ResourceType;
}

interface Answers {
  readonly namesHost: boolean;
  /** By host ("" where it does not matter) and resource name. */
  readonly byHost: Map<string, Map<string, Answer[]>>;
}

export class AclMatcher {
  readonly #rules = new Map<string, Rules>();
  /** The users that DENY rules name. */
  readonly #denied = new GarbledSubjects();
  /** By principal. */
  readonly #answers = new Map<string, Answers>();
  #answerCount = 0;

  constructor(acls: Iterable<Acl>) {
    const byPrincipal = new Map<string, Acl[]>();
    // Once for each principal: to respell certificates for each of 50,000 ACLs took a second, at every change.
    const spellings: Record<Acl["permission"], Map<string, readonly string[]>> = {
      allow: new Map(),
      deny: new Map(),
    };
    for (const acl of acls) {
      const known = isDenial(acl) ? spellings.deny : spellings.allow;
      for (const principal of entry(known, acl.principal, () => spellingsOf(acl.principal, acl)))
        entry(byPrincipal, principal, () => []).push(acl);
    }
    for (const [principal, own] of byPrincipal) {
      this.#rules.set(principal, new Rules(own));
      const denials = own.filter(isDenial);
      if (denials.length === 0) continue;
      const users = denials.filter((acl) => acl.resourceType === "user").flatMap(namesOf);
      for (const user of [principal, ...users]) this.#denied.add(user);
    }
  }

  decide(who: Who, action: Action, { type, name = clusterName }: Target): Decision {
    const answers = this.#answers.get(who.principal);
    const known = answers?.byHost.get(answers.namesHost ? who.host : "")?.get(name);
    if (known !== undefined)
      for (const answer of known)
        if (answer.action === action && answer.type === type) return answer;
    const { allowed, rule } = this.#match(who, action, { type, name });
    const answer = { allowed, rule, auditedIn: -1, action, type };
    if (name.length <= cachedNameCharsMax) this.#remember(who, name, answer);
    return answer;
  }

  /** Whether the action is allowed on some resource of the type: Kafka's authorizeByResourceType. Cost: the
   *  principal's ACLs. */
  allowsAny(who: Who, action: Action, type: ResourceType): boolean {
    if (isSuperUser(who.principal)) return true;
    return this.#rulesOf(who.principal).some(({ all }) =>
      all.some(({ resourceType, patternType, name }) => {
        // A name that the pattern covers, and no narrower DENY can.
        const sample = patternType === "literal" && name !== "*" ? name : `${name}\0`;
        return resourceType === type && this.decide(who, action, { type, name: sample }).allowed;
      }),
    );
  }

  /** Those that the principal's ACLs name, "*" among them. Cost: its ACLs. */
  hostsOf(principal: string): ReadonlySet<string> {
    return new Set(this.#rulesOf(principal).flatMap(({ all }) => all.map(({ host }) => host)));
  }

  #match(who: Who, action: Action, { type, name }: Required<Target>) {
    if (isSuperUser(who.principal)) return { allowed: true, rule: "super user" };
    const host = canonicalHost(who.host);
    const garbled = type === "user" ? this.#denied.of(name) : [];
    const matching = this.#rulesOf(who.principal)
      .flatMap((rules) =>
        rules.about(name).concat(garbled.flatMap((one) => rules.denials.about(one))),
      )
      .filter((acl) => acl.resourceType === type && hasAction(acl, action))
      .filter((acl) => acl.host === "*" || canonicalHost(acl.host) === host);
    const isOwn =
      (type === "topic" && isInternalTopic(name)) ||
      (type === "transactional_id" && isInternalId(name));
    const deciding = matching.find(isDenial) ?? matching.find((acl) => !isOwn || acl.name === name);
    if (deciding === undefined) return { allowed: false, rule: "no ACL allows it" };
    return { allowed: deciding.permission === "allow", rule: aclText(deciding) };
  }

  #rulesOf(principal: string): readonly Rules[] {
    const common = this.#rules.get(everyUser);
    return [
      this.#rules.get(principal),
      // Nobody escapes a DENY for all by leaving the credential out.
      principal === anonymous.principal ? common?.denials : common,
      ...this.#denied.of(principal).map((name) => this.#rules.get(name)?.denials),
    ].filter((rules) => rules !== undefined);
  }

  #remember({ principal, host }: Who, name: string, answer: Answer): void {
    if (++this.#answerCount % answersMax === 0) this.#answers.clear();
    const { namesHost, byHost } = entry(this.#answers, principal, () => ({
      namesHost: this.#rulesOf(principal).some((rules) => rules.namesHost),
      byHost: new Map<string, Map<string, Answer[]>>(),
    }));
    const byName = entry(byHost, namesHost ? host : "", () => new Map<string, Answer[]>());
    entry(byName, ownText(name), () => []).push(answer);
  }
}

/** The ACLs of one principal, by name. */
class Rules {
  readonly all: readonly Acl[];
  readonly namesHost: boolean;
  readonly #literal = new Map<string, Acl[]>();
  readonly #prefixed = new Map<string, Acl[]>();
  /** Longest first. */
  readonly #prefixLengths: readonly number[];
  #denials: Rules | null = null;

  constructor(all: readonly Acl[]) {
    this.all = all;
    this.namesHost = all.some(({ host }) => host !== "*");
    for (const acl of all) {
      const byName = acl.patternType === "literal" ? this.#literal : this.#prefixed;
      for (const name of namesOf(acl)) entry(byName, name, () => []).push(acl);
    }
    const lengths = new Set([...this.#prefixed.keys()].map(({ length }) => length));
    this.#prefixLengths = [...lengths].sort((a, b) => b - a);
  }

  get denials(): Rules {
    return (this.#denials ??= new Rules(this.all.filter(isDenial)));
  }

  /** Those whose pattern covers the name, the most specific first. */
  about(name: string): readonly Acl[] {
    const prefixed = this.#prefixLengths
      .filter((length) => length <= name.length)
      .flatMap((length) => this.#prefixed.get(name.slice(0, length)) ?? []);
    return [...(this.#literal.get(name) ?? []), ...prefixed, ...(this.#literal.get("*") ?? [])];
  }
}

const isDenial = ({ permission }: Acl): boolean => permission === "deny";

const namesOf = (acl: Acl): readonly string[] =>
  acl.resourceType === "user" ? spellingsOf(acl.name, acl) : [acl.name];

/** Whom an ACL means by a principal: the one so named, and the certificate that Kafka names so. */
function spellingsOf(principal: string, { permission }: Acl): readonly string[] {
  if (!principal.startsWith("User:")) return [principal];
  if (permission === "allow" && mayBeOfProvider(principal)) return [principal];
  const ours = `User:${respellSubject(principal.slice("User:".length))}`;
  return ours === principal ? [principal] : [principal, ours];
}

function hasAction({ operation, permission }: Acl, action: Action): boolean {
  if (operation === action || operation === "all") return true;
  return permission === "allow" && impliedBy[action]?.includes(operation) === true;
}

function entry<Value>(map: Map<string, Value>, key: string, make: () => NoInfer<Value>): Value {
  if (!map.has(key)) map.set(key, make());
  return map.get(key)!;
}
