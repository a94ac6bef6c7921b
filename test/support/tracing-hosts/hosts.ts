// Starts a process as an application that already traces, or one that does not.
import { join } from 'node:path';

export const { installHosts, installNewestHosts, requireHost } = require('./install.cjs') as {
  installHosts(): string;
  installNewestHosts(): string;
  requireHost: NodeJS.Require;
};

export const HOSTS = ['none', 'automatic', 'sentry'] as const;
export type Host = (typeof HOSTS)[number];

/** 'pinned': those of the lock file, with OpenTelemetry 2 and Sentry 10. */
export type Versions = 'pinned' | 'newest';

export interface HostOptions {
  /** Arguments of node, which must precede other preloads. */
  readonly execArgv: string[];
  readonly env: Record<string, string>;
}

/** `collector`: the loopback URL of a JaegerCollector. It receives OTLP as JSON, and Sentry's envelopes. */
export function hostOptions(host: Host, collector: string, versions: Versions = 'pinned'): HostOptions {
  const install = versions === 'pinned' ? installHosts : installNewestHosts;
  return {
    execArgv: ['--require', join(__dirname, `${host}.cjs`)],
    env: {
      ...(host !== 'none' && { TRACING_HOSTS: install() }),
      OTEL_EXPORTER_OTLP_ENDPOINT: collector,
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
      OTEL_BSP_SCHEDULE_DELAY: '50',
      OTEL_METRICS_EXPORTER: 'none',
      OTEL_LOGS_EXPORTER: 'none',
      OTEL_NODE_RESOURCE_DETECTORS: 'none',
      SENTRY_DSN: `${collector.replace('//', '//key@')}/1`,
    },
  };
}
