// A change to the users of a server, as `muster access apply` plans and reports it.

export interface Change {
  /** The user; for an exchange or a policy, its name. */
  readonly user: string;
  /** A description, such as '+ user muster.agent.ann' or '~ permissions of muster.operator'. */
  readonly what: string;
  readonly before?: string;
  readonly after?: string;
  /** The request to the management API. */
  readonly method: 'PUT' | 'DELETE';
  readonly path: string;
  readonly body?: object;
}
