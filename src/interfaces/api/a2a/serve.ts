// Serves A2A over JSON-RPC. This is the entry point of the folder, which is loaded on first use.
import { AgentCard } from '@a2a-js/sdk';
import {
  A2AError,
  RequestMalformedError,
  TaskNotFoundError,
  toJsonRpcError,
  UnsupportedOperationError,
} from '@a2a-js/sdk/errors';
import { reportFailure } from '../../../base/async/service.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { digestOf } from '../../../base/json/digest.js';
import { SSE_TYPE, sseBody, UNBUFFERED } from '../../../base/net/sse.js';
import { ArtifactNotFound } from '../../../core/data/artifacts/errors.js';
import { findExposed } from '../../../modules/tenancy/exposure/exposed.js';
import { Guest } from '../../../modules/tenancy/exposure/guest.js';
import { publicUrl } from '../public-url.js';
import { type Call, ok, type RouteResponse } from '../route.js';
import { artifactResponse } from '../routes/artifacts.js';
import { cardOf, withLegacyFields } from './card.js';
import { Handler, ownTask } from './handler.js';
import { type Dialect, dialectOf, versionOf } from './versions.js';

type A2aCall<Params = object> = Call<Params & { readonly capability: string }>;

const CARD_MAX_AGE_S = 60;

const endpointOf = (call: A2aCall): string =>
  `${publicUrl(call.client.instance.config, call.headers)}/a2a/${call.params.capability}`;

export async function serveCard(call: A2aCall): Promise<RouteResponse> {
  const { instance } = call.client;
  const card = cardOf(await findExposed(instance, 'a2a', call.params.capability), endpointOf(call), instance.config);
  const json = versionOf(call) === '1.0' ? AgentCard.toJSON(card) : withLegacyFields(card, instance.config);
  const etag = `"${digestOf(json)}"`;
  // Private, because its URLs come from the caller's headers.
  const headers = { etag, 'cache-control': `private, max-age=${CARD_MAX_AGE_S}`, vary: 'a2a-version, origin' };
  if (call.headers['if-none-match']?.includes(etag)) return { status: 304, headers };
  return { status: 200, headers, body: JSON.stringify(json) };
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
  let dialect: Dialect;
  try {
    dialect = dialectOf(versionOf(call), body);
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
  const response = await dialect(reporting(handler, (error) => errors.push(error)));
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
