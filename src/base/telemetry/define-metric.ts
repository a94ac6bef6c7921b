// Declares metrics. Each feature has a metrics.ts, app/catalog.ts combines them, and telemetry/metrics.ts records
// them. Label values come from a closed set or are capped, with the excess reported as 'other'. Never use a task id as
// a label.

/** The allowed values of a label, or a cap on its cardinality. */
export type LabelValues = readonly string[] | { readonly cap: number };
export type LabelSets = Readonly<Record<string, LabelValues>>;
export type Labels<Sets extends LabelSets = LabelSets> = { -readonly [Label in keyof Sets]: string };

export interface MetricSpec<Sets extends LabelSets = LabelSets> {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels: Sets;
  /** Upper bounds of a histogram's buckets. */
  readonly buckets?: readonly number[];
  /** Set if the metric is read at each scrape rather than counted. */
  readonly reading?: ReadingRule;
}

/** Counts events in metrics. */
export interface Meter {
  add<Sets extends LabelSets>(metric: MetricSpec<Sets>, labels: NoInfer<Labels<Sets>>, by?: number): void;
  observeMs<Sets extends LabelSets>(metric: MetricSpec<Sets>, labels: NoInfer<Labels<Sets>>, ms: number): void;
}

export const OTHER = 'other';
/** The label value for runs without a `workflow_type`. */
export const NONE = 'none';

export const many = { cap: 500 };
export const few = { cap: 20 };
export const capability = many;
export const status = ['success', 'error', 'timeout'] as const;
export const QUICK = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1];
export const USUAL = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800];
export const LONG = [0.1, 0.5, 1, 5, 10, 30, 60, 300, 900, 3600, 14_400, 86_400];

type NoLabels = Record<never, never>;

const define =
  (type: 'counter' | 'gauge') =>
  <Sets extends LabelSets = NoLabels>(
    name: string,
    help: string,
    labels: Sets = {} as Sets,
    reading?: ReadingRule,
  ): MetricSpec<Sets> => ({ name, type, help, labels, reading });

export const counter = define('counter');
export const gauge = define('gauge');

export function histogram<Sets extends LabelSets = NoLabels>(
  name: string,
  help: string,
  buckets: readonly number[],
  labels: Sets = {} as Sets,
): MetricSpec<Sets> {
  return { name, type: 'histogram', help, labels, buckets };
}

export type Now<T> = T | Promise<T>;
export type Reading = readonly (readonly [labels: Labels, value: number])[];

/**
 * How to read the value of a metric at each scrape: `source` names a function of GaugeSources, and `read` converts its
 * result.
 */
export interface ReadingRule {
  readonly source: string;
  readonly read: (value: never) => Reading;
  /** Rows with the same labels, or beyond the cardinality cap, are summed, instead of reporting their maximum. */
  readonly sums?: true;
}

type ValueOf<Source> = NonNullable<Source> extends () => infer Value ? Awaited<Value> : never;

/** `read('limits', ...)` for the sources that an interface lists. */
export const readingFrom =
  <Sources>() =>
  <S extends keyof Sources & string>(
    source: S,
    read: (value: ValueOf<Sources[S]>) => Reading,
    more: Pick<ReadingRule, 'sums'> = {},
  ): ReadingRule => ({ source, read, ...more });
