// Decides from the settings where a process sends spans, and which sampler it uses. Loads no part of OpenTelemetry.
import type { Config } from '../../base/process/config.js';

/** OpenTelemetry's standard variables. */
export type OtelSettings = Partial<Pick<Config, Extract<keyof Config, `OTEL_${string}`>>>;

/** Each of these has a variable for all signals, and one for traces that overrides it. */
export const OTLP_SETTINGS = ['ENDPOINT', 'PROTOCOL', 'HEADERS'] as const;

export const otlpSetting = (settings: OtelSettings, name: (typeof OTLP_SETTINGS)[number]): string | undefined =>
  settings[`OTEL_EXPORTER_OTLP_TRACES_${name}`] ?? settings[`OTEL_EXPORTER_OTLP_${name}`];

/** The URL to which the OTLP exporter sends. Undefined if none is set. */
export function otlpUrl(settings: OtelSettings): string | undefined {
  const { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: whole, OTEL_EXPORTER_OTLP_ENDPOINT: base } = settings;
  if (whole !== undefined || base === undefined) return whole;
  return otlpSetting(settings, 'PROTOCOL') === 'grpc' ? base : `${base.replace(/\/$/, '')}/v1/traces`;
}

export interface TraceExport {
  readonly mode: Config['MUSTER_TRACES'];
  /** Why there is no OTLP exporter, unless the mode is jaeger by choice. */
  readonly reason?: string;
  /** The reason is probably not intended. */
  readonly isMistake?: boolean;
}

/** The exporters to start. The default mode, otlp, applies only if a collector is set: there is no fallback to localhost. */
export function traceExport(config: Config): TraceExport {
  const { MUSTER_TRACES: mode, OTEL_TRACES_EXPORTER: exporters = 'otlp' } = config;
  if (mode === 'none') return { mode, reason: 'MUSTER_TRACES is none' };
  if (config.OTEL_SDK_DISABLED?.toLowerCase() === 'true') return { mode: 'none', reason: 'OTEL_SDK_DISABLED is true' };
  if (mode === 'jaeger') return { mode };
  const url = otlpUrl(config);
  if (url !== undefined && otlpSetting(config, 'PROTOCOL') !== 'grpc' && !isHttpUrl(url)) {
    const reason = 'the OTLP endpoint is not an http or https URL';
    return { mode: mode === 'both' ? 'jaeger' : 'none', reason, isMistake: true };
  }
  if (mode === 'both') return { mode };
  if (url === undefined) return { mode: 'none', reason: 'OTEL_EXPORTER_OTLP_ENDPOINT is not set' };
  if (exporters.split(',').some((name) => name.trim() === 'otlp')) return { mode };
  return { mode: 'none', reason: `OTEL_TRACES_EXPORTER is ${exporters}, not otlp`, isMistake: exporters !== 'none' };
}

const isHttpUrl = (url: string): boolean => /^https?:\/\//i.test(url) && URL.canParse(url);

/** MUSTER_TRACE_SAMPLE, unless it has its default by omission. loadConfig() sets `stated`. */
export const chosenSample = (config: Config & { readonly stated?: readonly string[] }): number | undefined =>
  config.stated?.includes('MUSTER_TRACE_SAMPLE') === false && config.MUSTER_TRACE_SAMPLE === 1
    ? undefined
    : config.MUSTER_TRACE_SAMPLE;

export interface Sampling {
  /** The share of trace ids to record. */
  readonly ratio: number;
  /**
   * What the parent's flag decides.
   *
   * - veto: an unsampled parent is respected. Below a sampled one the ratio still applies, since senders without an SDK
   *   always set that flag.
   */
  readonly parent: 'nothing' | 'veto' | 'everything';
  /** The setting that decides, for people. */
  readonly source: string;
  /** Why a standard variable was ignored. */
  readonly problem?: string;
}

const STANDARD_SAMPLER = /^(parentbased_)?(always_on|always_off|traceidratio)$/;

/** `sample` is MUSTER_TRACE_SAMPLE, which overrides the standard variables. */
export function samplingOf(settings: OtelSettings, sample: number | undefined): Sampling {
  const { OTEL_TRACES_SAMPLER: name, OTEL_TRACES_SAMPLER_ARG: argument = '1' } = settings;
  if (sample !== undefined) return { ratio: sample, parent: 'veto', source: 'MUSTER_TRACE_SAMPLE' };
  const usual = { ratio: 1, parent: 'veto', source: 'the default' } as const;
  if (name === undefined) return usual;
  const [, parentBased, kind] = STANDARD_SAMPLER.exec(name.toLowerCase()) ?? [];
  if (kind === undefined) return { ...usual, problem: `OTEL_TRACES_SAMPLER is ${name}, which Muster does not have` };
  const ratio = kind === 'traceidratio' ? Number(argument) : Number(kind === 'always_on');
  if (!(ratio >= 0 && ratio <= 1))
    return { ...usual, problem: `OTEL_TRACES_SAMPLER_ARG is ${argument}, not a number from 0 to 1` };
  return { ratio, parent: parentBased ? 'everything' : 'nothing', source: `OTEL_TRACES_SAMPLER=${name}` };
}
