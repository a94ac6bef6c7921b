// Serves A2A over JSON-RPC. This is the entry point of the folder, which is loaded on first use.
import { AgentCard } from '@a2a-js/sdk';
import {
  A2AError,
  RequestMalformedError,
  TaskNotFoundError,
  toJsonRpcError,
  UnsupportedOperationError,
  VersionNotSupportedError,
} from '@a2a-js/sdk/errors';
import { JsonRpcTransportHandler, ServerCallContext } from '@a2a-js/sdk/server';
import { z } from 'zod';
import { reportFailure } from '../../base/async/service.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { SSE_TYPE, sseBody, UNBUFFERED } from '../../base/net/sse.js';
import { validate } from '../../base/validation/validate.js';
import { ArtifactNotFound } from '../../features/artifacts/errors.js';
import { findExposed } from '../../features/exposure/exposed.js';
import { Guest } from '../../features/exposure/guest.js';
import { type Call, ok, type RouteResponse } from '../route.js';
import { artifactResponse } from '../routes/artifacts.js';
import { cardOf } from './card.js';
import { Handler, ownTask } from './handler.js';

type A2aCall<Params = object> = Call<Params & { readonly capability: string }>;

/** The library converts values of any other type to text, or fails on them. */
const wireParams = z.object({
  message: z
    .object({
      parts: z.array(z.object({ text: z.string().nullish(), raw: z.string().nullish(), url: z.string().nullish() })),
    })
    .partial()
    .optional(),
});

/** The endpoint as the caller reaches it. Responses are not cached, so a false header misleads only its sender. */
function endpointOf({ client, headers, params }: A2aCall): string {
  const { MUSTER_API_TLS, MUSTER_API_TLS_CERT } = client.instance.config;
  // Each proxy appends its value, so the first is the caller's.
  const forwarded = (name: string): string =>
    String(headers[`x-forwarded-${name}`] ?? '')
      .split(',', 1)[0]!
      .trim();
  const isTls = MUSTER_API_TLS_CERT !== undefined || MUSTER_API_TLS === 'elsewhere' || forwarded('proto') === 'https';
  const prefix = forwarded('prefix').split('/').filter(Boolean);
  const path = [...prefix, 'a2a', params.capability].join('/');
  return `${isTls ? 'https' : 'http'}://${forwarded('host') || headers.host}/${path}`;
}

export async function serveCard(call: A2aCall): Promise<RouteResponse> {
  const exposed = await findExposed(call.client.instance, 'a2a', call.params.capability);
  return ok(JSON.stringify(AgentCard.toJSON(cardOf(exposed, endpointOf(call)))));
}

export async function serveArtifact(call: A2aCall<{ task_id: string; name: string }>): Promise<RouteResponse> {
  const { client, params } = call;
  const guest = new Guest(client.instance, 'a2a', call);
  const { id, status } = await ownTask({ guest, capability: params.capability }, params.task_id);
  // Until then, a file may be a draft that still awaits an approval.
  if (status !== 'completed') throw ArtifactNotFound(id, params.name);
  return artifactResponse(client, await client.artifacts.get(id, params.name));
}

/** undefined: A2A has no such error. The request then fails with its HTTP status, which tells clients when to retry. */
function protocolError(error: unknown): A2AError | undefined {
  if (error instanceof A2AError) return error;
  if (!(error instanceof MusterError)) return undefined;
  if (error.code === 'TASK_NOT_FOUND') return new TaskNotFoundError();
  if (error.code === 'WORKFLOW_ENDED') return new UnsupportedOperationError('The task has ended.');
  if (error.code === 'IDEMPOTENCY_CONFLICT')
    return new RequestMalformedError('This messageId was already used for a different message.');
  return error.code === 'INVALID_INPUT' ? new RequestMalformedError(error.message) : undefined;
}

/** The library would send the message of any error to the caller. `onError` receives the errors of methods instead. */
function reporting(handler: Handler, onError: (error: unknown) => void): Handler {
  return new Proxy(handler, {
    get:
      (target, name) =>
      (...args: unknown[]) => {
        const result: unknown = Reflect.apply(Reflect.get(target, name), target, args);
        if (result instanceof Promise) result.catch(onError);
        return result;
      },
  });
}

export async function serveRpc(call: A2aCall): Promise<RouteResponse> {
  const { client, services, principal, headers, address, params } = call;
  const { instance } = client;
  const body = call.body as Record<string, unknown>;
  const failure = (error: unknown) => ({ jsonrpc: '2.0', id: body.id ?? null, error: toJsonRpcError(error) });
  const refuse = (error: unknown): RouteResponse => {
    const known = protocolError(error);
    if (known === undefined) throw error;
    return ok(JSON.stringify(failure(known)));
  };
  // Without the header, a client speaks version 0.3.
  if (!/^1\.\d+(\.\d+)?$/.test(String(headers['a2a-version'])))
    return refuse(new VersionNotSupportedError("This agent speaks A2A 1.x. Send the header 'A2A-Version: 1.0'."));
  try {
    validate(wireParams, body.params ?? {}, 'The request');
  } catch (error) {
    return refuse(error);
  }

  let signal = call.signal;
  const handler = new Handler({
    instance,
    guest: new Guest(instance, 'a2a', call),
    capability: params.capability,
    url: endpointOf(call),
    admit() {
      signal = services.live.admit('callA2a', { principal, credentials: { headers, address }, role: 'guest' }, signal);
      return signal;
    },
  });
  const errors: unknown[] = [];
  const transport = new JsonRpcTransportHandler(reporting(handler, (error) => errors.push(error)));
  const response = await transport.handle(body, new ServerCallContext());
  if (errors.length > 0) return refuse(errors[0]);
  if (!(Symbol.asyncIterator in response)) return ok(JSON.stringify(response));

  // An error before the first event is an ordinary response.
  let first: unknown;
  try {
    first = (await response.next()).value;
  } catch (error) {
    return refuse(error);
  }
  const event = (message: unknown): string => `data: ${JSON.stringify(message)}\n\n`;
  async function* events(rest: AsyncIterable<unknown>): AsyncGenerator<string> {
    yield event(first);
    try {
      for await (const message of rest) yield event(message);
    } catch (error) {
      const known = protocolError(error);
      if (known === undefined && !signal.aborted) reportFailure(instance.emitter, 'follow a task over A2A', error);
      yield event(failure(known ?? new A2AError('The stream was interrupted. Resume it with SubscribeToTask.')));
    }
  }
  const stream = sseBody(services.live.clock, () => events(response), { signal });
  return { status: 200, headers: { ...UNBUFFERED, 'content-type': SSE_TYPE }, body: stream };
}
