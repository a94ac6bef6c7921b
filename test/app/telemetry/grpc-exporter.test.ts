// Exports spans to a server of the reference implementation of gRPC.
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js';
import { BasicTracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace-base';
import { grpcExporter } from '../../../src/app/telemetry/grpc-exporter.js';

const same = (bytes: Buffer): Buffer => bytes;
const received: string[] = [];
const server = new Server();
let port: number;

beforeAll(async () => {
  const collect = ({ request, metadata }: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): void => {
    if (metadata.get('x-key')[0] !== 'right') return void done({ code: status.UNAUTHENTICATED });
    received.push(request.toString('latin1'));
    done(null, Buffer.alloc(0));
  };
  server.register('/opentelemetry.proto.collector.trace.v1.TraceService/Export', collect, same, same, 'unary');
  port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', ServerCredentials.createInsecure());
});
afterAll(() => server.forceShutdown());

async function isExported(settings: Record<string, string>): Promise<boolean> {
  const all: Record<string, string> = { ENDPOINT: `http://127.0.0.1:${port}`, HEADERS: 'x-key=right', ...settings };
  const exporter = grpcExporter((name) => all[name]);
  const span = new BasicTracerProvider().getTracer('test').startSpan('charge order');
  span.end();
  const { code } = await new Promise<{ code: number }>((done) =>
    exporter.export([span as unknown as ReadableSpan], done),
  );
  await exporter.shutdown();
  return code === 0;
}

it.each(['none', 'gzip'])('delivers spans with the compression %s', async (COMPRESSION) => {
  expect(await isExported({ COMPRESSION })).toBe(true);
  expect(received.splice(0)).toEqual([expect.stringContaining('charge order')]);
});

it('reports a refusal', async () => {
  expect(await isExported({ HEADERS: 'x-key=wrong' })).toBe(false);
});

it('uses TLS for an endpoint without a scheme, unless it is declared insecure', async () => {
  expect(await isExported({ ENDPOINT: `127.0.0.1:${port}` })).toBe(false);
  expect(await isExported({ ENDPOINT: `127.0.0.1:${port}`, INSECURE: 'true' })).toBe(true);
});
