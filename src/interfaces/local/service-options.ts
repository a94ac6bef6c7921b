// The options with which the local servers are started.

export interface ServiceOptions {
  /** For data, logs and configuration. Without `keepData` it must be new or empty, and is removed at the end. */
  readonly directory: string;
  /**
   * Keep data and passwords for the next start, and the ports if they are still free then. The servers are shut down
   * cleanly.
   */
  readonly keepData?: boolean;
  readonly log?: (line: string) => void;
  /** Restart a server that crashes, with the same port and data. */
  readonly revive?: boolean;
  readonly rabbitmq?: boolean;
  readonly redis?: boolean;
  /** Default: false. */
  readonly postgres?: boolean;
  readonly managementPlugin?: boolean;
  /** Further plugins to enable. */
  readonly rabbitmqPlugins?: readonly string[];
  /** Lines to add to rabbitmq.conf and redis.conf. Not for servers in containers. */
  readonly rabbitmqLines?: readonly string[];
  readonly redisLines?: readonly string[];
  /** Flags to add for Erlang, for settings that rabbitmq.conf does not have. Not for a server in a container. */
  readonly rabbitmqFlags?: readonly string[];
  /** Policies for a RabbitMQ that has no data yet, in the format of its definitions. */
  readonly initialPolicies?: readonly object[];
  /** RabbitMQ uses less CPU under load, but starts in 5 s instead of 2 s. Useful when many programs share few cores. */
  readonly saveCpu?: boolean;
  /** Whether missing servers may be installed with the system's package manager. Default: true. */
  readonly install?: boolean;
}
