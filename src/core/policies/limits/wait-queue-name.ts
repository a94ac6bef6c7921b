// The name of a limit's wait queue, as in its Redis key: `p<class>:{<limit><line>}:<tenant>`. Used by the audit.

export interface WaitQueueName {
  readonly priority: number;
  readonly limit: string;
  /** MAIN_LINE, or a side line such as '#review'. */
  readonly line: string;
  readonly tenant: string;
}

export function waitQueueName({ priority, limit, line, tenant }: WaitQueueName): string {
  return `p${priority}:{${limit}${line}}:${tenant}`;
}
