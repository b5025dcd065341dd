// What the connectors, apps and subscriptions of a test's nodes may use.

export interface TestJobOptions {
  readonly plugins?: string;
  readonly secrets?: string;
  readonly files?: string;
  readonly allowPrivate?: readonly string[];
  readonly pushAllow?: readonly string[];
  readonly allowDeploy?: boolean;
}
