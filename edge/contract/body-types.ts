// The types of request bodies, by the names of their shapes (schemas.ts).

import type { AccessBodies } from "./access-schemas.ts";
import type { GroupBodies } from "./group-schemas.ts";
import type { MaintenanceBodies } from "./maintenance-schemas.ts";
import type { SqlBodies } from "./sql-schemas.ts";
import type { TokenBodies } from "./token-schemas.ts";
import type { UserBodies } from "./user-schemas.ts";
import type { ConnectorBodies } from "./connector-schemas.ts";
import type { AppBodies } from "./app-schemas.ts";
import type { LeaseBodies } from "./lease-schemas.ts";
import type { SubscriptionBodies } from "./subscription-schemas.ts";
import type { WebhookBodies } from "./webhook-schemas.ts";
import type { MirrorBodies } from "./mirror-schemas.ts";

type ConfigValue = string | number | boolean;

interface TopicFields {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly configs?: Readonly<Record<string, ConfigValue>>;
}

/** What a body is once its shape was checked. */
export interface BodyTypes
  extends
    AccessBodies,
    SqlBodies,
    ConnectorBodies,
    AppBodies,
    GroupBodies,
    LeaseBodies,
    SubscriptionBodies,
    MaintenanceBodies,
    MirrorBodies,
    TokenBodies,
    WebhookBodies,
    UserBodies {
  readonly NewTopic: TopicFields & { readonly name: string };
  readonly EnsureTopic: TopicFields;
  readonly AddPartitions: { readonly partitions: number };
  readonly SettleDoubt: {
    readonly topic: string;
    readonly partition: number;
    readonly producerId: number;
    readonly offset: number;
    readonly outcome: "commit" | "abort";
  };
  readonly ClearFence: { readonly token?: string | null; readonly expected?: string | null };
  readonly SetFence: { readonly token: string; readonly expected?: string | null };
  readonly TransferLeadership: {
    readonly controller?: boolean;
    readonly topic?: string;
    readonly partition?: number;
    readonly to: number;
  };
  readonly ChangeLevel: {
    readonly action: "finish" | "hold";
    readonly without?: readonly number[];
  };
  readonly RecoverCluster: { readonly clusterId: string; readonly nodes?: readonly number[] };
  readonly AlterConfigs: Readonly<Record<string, ConfigValue | null>>;
}
