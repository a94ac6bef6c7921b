// Runs a program of this folder under a tracing host, and reads what that host has exported.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { type JaegerCollector, NONE, type Span } from '../../../support/jaeger-collector.js';
import { type Host, hostOptions, type Versions } from '../../../support/tracing-hosts/hosts.js';

export interface Run {
  readonly host: Host;
  readonly versions?: Versions;
  readonly collector: JaegerCollector;
  readonly env?: Readonly<Record<string, string>>;
}

/** `input` is the program's argument, as JSON. */
export function runProgram(file: string, input: object, { host, versions, collector, env }: Run) {
  const hosted = hostOptions(host, collector.url, versions);
  const register = ['--require', join(__dirname, '../../../support/register.cjs')];
  const args = [...hosted.execArgv, ...register, join(__dirname, file), JSON.stringify(input)];
  return promisify(execFile)(process.execPath, args, { env: { ...hosted.env, ...env }, timeout: 100_000 });
}

export const bodiesOf = ({ posts }: JaegerCollector, path = '/'): string[] =>
  posts
    .filter((post) => post.path.startsWith(path))
    .map(({ headers, body }) => String(headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body));

export type HostSpan = Pick<Span, 'id' | 'parent' | 'name' | 'tags'>;

interface SentrySpan {
  readonly span_id: string;
  readonly parent_span_id?: string;
  readonly description?: string;
  readonly data: Record<string, unknown>;
}

/** Sentry 11 sends spans in batches, instead of within their transaction. */
interface StreamedSpan extends Pick<SentrySpan, 'span_id' | 'parent_span_id'> {
  readonly name: string;
  readonly attributes: Record<string, { readonly value: unknown }>;
}

function fromStreamed({ name, attributes, ...ids }: StreamedSpan): SentrySpan {
  const data = Object.fromEntries(Object.entries(attributes).map(([key, { value }]) => [key, value]));
  return { ...ids, description: name, data };
}

export function sentrySpans(collector: JaegerCollector): HostSpan[] {
  return bodiesOf(collector, '/api/1/envelope')
    .flatMap((body) => body.trim().split('\n'))
    .map((line) => JSON.parse(line))
    .flatMap((item): SentrySpan[] =>
      item.transaction !== undefined && item.spans !== undefined
        ? [{ ...item.contexts.trace, description: item.transaction }, ...item.spans]
        : (item.items ?? []).filter((each: object) => 'start_timestamp' in each).map(fromStreamed),
    )
    .map((span) => ({
      id: span.span_id,
      parent: span.parent_span_id ?? NONE,
      name: span.description ?? '',
      tags: span.data,
    }));
}
