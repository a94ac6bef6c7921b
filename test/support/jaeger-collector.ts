// A collector that stores what the real exporters post, and decodes it independently: Thrift with Jaeger's IDL, and
// OTLP as JSON.
import { readFileSync } from 'node:fs';
import http from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import path from 'node:path';

export interface Span {
  readonly trace: string;
  readonly id: string;
  readonly parent: string;
  readonly name: string;
  readonly tags: Record<string, unknown>;
  readonly service: string;
  readonly logs: readonly string[];
  /** The ids of linked spans. */
  readonly links: readonly string[];
  /** ms since 1970; only for OTLP. */
  readonly from?: number;
  readonly to?: number;
}
interface Post {
  readonly path: string;
  readonly type: string | undefined;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The parent id of a root span. */
export const NONE = '0000000000000000';

const idl = path.join(
  path.dirname(require.resolve('jaeger-client/package.json')),
  'dist/src/jaeger-idl/thrift/jaeger.thrift',
);
// biome-ignore lint/suspicious/noExplicitAny: thriftrw has no types.
const { Thrift } = require('thriftrw') as any;
const thrift = new Thrift({ source: readFileSync(idl, 'utf8'), allowOptionalArguments: true });
// biome-ignore lint/suspicious/noExplicitAny: decoded Thrift, and JSON.
type Decoded = any;

export class JaegerCollector {
  posts: Post[] = [];
  /** false: accepts posts, but never responds. */
  answers = true;
  /** true: closes a connection on its second request, like a server whose idle timeout has just fired. */
  hangsUp = false;
  /** Called when a post arrives, before the response. */
  onPost: (() => void) | undefined;
  url = '';
  readonly #server: http.Server;

  private constructor() {
    const used = new WeakSet<Socket>();
    this.#server = http.createServer(async (request, response) => {
      if (this.hangsUp && used.has(request.socket)) return void request.socket.destroy();
      used.add(request.socket);
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk as Buffer);
      const { headers } = request;
      this.posts.push({ path: request.url!, type: headers['content-type'], headers, body: Buffer.concat(chunks) });
      this.onPost?.();
      if (this.answers)
        response.writeHead(request.url === '/broken' ? 500 : 200, { 'content-type': 'application/json' }).end('{}');
    });
  }

  static async start(): Promise<JaegerCollector> {
    const made = new JaegerCollector();
    await new Promise<void>((resolve) => made.#server.listen(0, '127.0.0.1', resolve));
    made.url = `http://127.0.0.1:${(made.#server.address() as AddressInfo).port}`;
    return made;
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  forget(): void {
    this.posts = [];
    this.answers = true;
    this.hangsUp = false;
    this.onPost = undefined;
  }

  get jaegerEndpoint(): string {
    return `${this.url}/api/traces`;
  }

  /** The spans received in Jaeger's own protocol. */
  jaegerSpans(): Span[] {
    const value = (tag: Decoded): unknown =>
      ({ STRING: tag.vStr, DOUBLE: tag.vDouble, BOOL: tag.vBool })[tag.vType as 'STRING'];
    const tags = (list: Decoded[]): Record<string, unknown> =>
      Object.fromEntries((list ?? []).map((tag) => [tag.key, value(tag)]));
    return this.posts
      .filter((post) => post.path === '/api/traces')
      .flatMap((post) => {
        if (post.type !== 'application/x-thrift') throw new Error(`Spans came as ${post.type}`);
        const batch = thrift.Batch.rw.readFrom(post.body, 0).value;
        return batch.spans.map((span: Decoded) => ({
          trace: span.traceIdHigh.toString('hex') + span.traceIdLow.toString('hex'),
          id: span.spanId.toString('hex'),
          parent: span.parentSpanId.toString('hex'),
          name: span.operationName,
          tags: tags(span.tags),
          service: batch.process.serviceName,
          logs: (span.logs ?? []).map((log: Decoded) => tags(log.fields).event),
          links: (span.references ?? []).map((reference: Decoded) => reference.spanId.toString('hex')),
        }));
      });
  }

  otlpSpans(): Span[] {
    const tags = (list: Decoded[] = []): Record<string, unknown> =>
      Object.fromEntries(list.map((tag) => [tag.key, Object.values(tag.value)[0]]));
    return this.posts
      .filter((post) => post.path === '/v1/traces')
      .flatMap((post) => JSON.parse(post.body.toString()).resourceSpans)
      .flatMap((resource: Decoded) =>
        resource.scopeSpans.flatMap((scope: Decoded) =>
          scope.spans.map((span: Decoded) => ({
            trace: span.traceId,
            id: span.spanId,
            parent: span.parentSpanId ?? NONE,
            name: span.name,
            tags: tags(span.attributes),
            service: tags(resource.resource.attributes)['service.name'] as string,
            logs: (span.events ?? []).map((event: Decoded) => event.name),
            links: (span.links ?? []).map((link: Decoded) => link.spanId),
            from: Number(BigInt(span.startTimeUnixNano) / 1_000_000n),
            to: Number(BigInt(span.endTimeUnixNano) / 1_000_000n),
          })),
        ),
      );
  }
}
