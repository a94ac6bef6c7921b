// Exports spans as OTLP over gRPC: one unary call per batch, over Node's HTTP/2 client. OpenTelemetry's own exporter
// depends on a package with an install script, for which pnpm fails the installation of Muster.
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, connect } from 'node:http2';
import { gzipSync } from 'node:zlib';
import type { SpanExporter } from '@opentelemetry/sdk-trace-base';

/** Reads OTEL_EXPORTER_OTLP_TRACES_<name>, or else OTEL_EXPORTER_OTLP_<name>. */
export type OtlpSetting = (name: string) => string | undefined;

const METHOD = '/opentelemetry.proto.collector.trace.v1.TraceService/Export';
const TIMEOUT_MS = 10_000;
/** A message begins with a flag for compression, and four bytes for its length. */
const PREFIX_BYTES = 5;

/** Throws if a package or a certificate file is missing. */
export function grpcExporter(setting: OtlpSetting): SpanExporter {
  const { getStringFromEnv, parseKeyPairsIntoRecord } =
    require('@opentelemetry/core') as typeof import('@opentelemetry/core');
  const { ProtobufTraceSerializer } =
    require('@opentelemetry/otlp-transformer') as typeof import('@opentelemetry/otlp-transformer');
  const endpoint = setting('ENDPOINT')?.trim() ?? 'http://localhost:4317';
  const scheme = setting('INSECURE')?.toLowerCase() === 'true' ? 'http' : 'https';
  const url = /^https?:\/\//.test(endpoint) ? endpoint : `${scheme}://${endpoint}`;
  const file = (name: string): Buffer | undefined => {
    const path = url.startsWith('https:') ? setting(name) : undefined;
    return path === undefined ? undefined : readFileSync(path);
  };
  const tls = { ca: file('CERTIFICATE'), cert: file('CLIENT_CERTIFICATE'), key: file('CLIENT_KEY') };
  const isCompressed = setting('COMPRESSION') === 'gzip';
  const timeoutMs = Number(setting('TIMEOUT')) || TIMEOUT_MS;
  const headers = {
    ...parseKeyPairsIntoRecord(getStringFromEnv('OTEL_EXPORTER_OTLP_HEADERS')),
    ...parseKeyPairsIntoRecord(setting('HEADERS')),
    ':method': 'POST',
    ':path': METHOD,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...(isCompressed && { 'grpc-encoding': 'gzip' }),
  };
  let session: ClientHttp2Session | undefined;

  function open(): ClientHttp2Session {
    if (session !== undefined && !session.closed && !session.destroyed) return session;
    // Its requests fail with the same error.
    session = connect(url, tls).on('error', () => undefined);
    // The process waits only for a shutdown, whose timer keeps it alive.
    session.unref();
    return session;
  }

  return {
    export(spans, done) {
      const encoded = ProtobufTraceSerializer.serializeRequest(spans)!;
      const message = isCompressed ? gzipSync(encoded) : encoded;
      const prefix = Buffer.alloc(PREFIX_BYTES, Number(isCompressed));
      prefix.writeUInt32BE(message.length, 1);
      const used = open();
      const request = used.request(headers);
      let status: unknown;
      let cause: unknown;
      const read = (received: Record<string, unknown>): void => {
        status ??= received['grpc-status'];
      };
      request.on('response', read).on('trailers', read).resume();
      request.setTimeout(timeoutMs, () => used.destroy());
      request.on('error', (error) => {
        cause = error;
      });
      request.on('close', () =>
        done(
          status === '0' ? { code: 0 } : { code: 1, error: new Error(`gRPC status ${status ?? 'missing'}`, { cause }) },
        ),
      );
      request.end(Buffer.concat([prefix, message]));
    },
    shutdown: async () => session?.destroy(),
  };
}
