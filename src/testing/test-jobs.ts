// What the connectors and apps of a test's nodes may use.

export interface TestJobOptions {
  readonly plugins?: string;
  readonly secrets?: string;
  readonly files?: string;
  readonly allowPrivate?: readonly string[];
  readonly allowDeploy?: boolean;
}
