// Charges the requests of LangChain's embedding models, and of low-level methods such as completionWithRetry().
//
// These tell no callback, and share only AsyncCaller, which gets an opaque function. So such a request is recognized
// when that function calls fetch(), and is reserved before it is sent. The response of a client that does not use the
// global fetch() is charged afterwards, or refused under a budget if it has only vectors.

import type { Description } from '../ai/described.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import type { Fetch, OtherRequests } from './model-hooks.js';
import { describeRequest, describeResponse, isEmbedding, isPaidPath, NOTHING_SEEN, usageAfter } from './raw-calls.js';

/** More than the events of the longest answer, so that a stream which the client abandons is still read to its usage. */
const READ_AHEAD_BYTES = 16 * 1024 * 1024;

/** A call that has its reservation. Only its first end counts. */
export interface OpenCall {
  /** Without `usage`, the call has cost nothing. */
  end(usage?: ReportedUsage): Promise<void>;
  /** Ends a call whose response has broken off. */
  cut(usage: ReportedUsage): Promise<void>;
  /** Ends the call with `usage()` if it outlasts its handler. */
  endWithHandler(usage: () => ReportedUsage): void;
  /** Ends a call without a response. */
  fail(error: unknown): Promise<void>;
}

interface Payer {
  open(described: Description): Promise<OpenCall>;
  record(described: Description, usage: ReportedUsage): Promise<void>;
  requireNoBudget(): Promise<void>;
}

/** Follows one call of AsyncCaller. `findPayer` is called only for a paid request. */
export function otherRequests(findPayer: () => Payer | undefined): OtherRequests {
  let isMetered = false;
  return {
    async reserve(input, init) {
      const described = await describeFetch(input, init);
      const call = described && (await findPayer()?.open(described));
      if (call === undefined) return undefined;
      isMetered = true;
      return { onError: call.fail, onResponse: (response) => charging(response, call) };
    },
    async onResult(result) {
      if (isMetered) return;
      const record = async (usage: ReportedUsage): Promise<void> => {
        const described = describeResponse(usage, result);
        if (described !== undefined) await findPayer()?.record(described, usage);
        else if (isEmbedding(result)) await findPayer()?.requireNoBudget();
      };
      if (isStream(result)) recordAtEnd(result, record);
      else await record(usageAfter(NOTHING_SEEN, result));
    },
  };
}

async function describeFetch(...[input, init]: Parameters<Fetch>): Promise<Description | undefined> {
  const request = typeof input === 'object' && 'url' in input ? input : undefined;
  const url = request?.url ?? String(input);
  if (!isPaidPath(url)) return undefined;
  const body = init?.body ?? (await request?.clone().text());
  return typeof body === 'string' ? describeRequest(url, parsed(body)) : undefined;
}

/** undefined for other text, such as the '[DONE]' that ends a stream. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The same response, whose body ends once the call is charged. */
async function charging(response: Response, call: OpenCall): Promise<Response> {
  if (!response.ok || response.body === null) {
    await call.end();
    return response;
  }
  if (response.headers.get('content-type')?.includes('event-stream'))
    return new Response(response.body.pipeThrough(chargingEvents(call)), response);
  const [body] = await Promise.allSettled([response.clone().text()]);
  // The client meets the same error in its own copy of the body.
  if (body.status === 'rejected') await call.cut(NOTHING_SEEN);
  else await call.end(usageAfter(NOTHING_SEEN, parsed(body.value)));
  return response;
}

/** It reads ahead of the client, so that a stream which the client abandons is charged too. */
function chargingEvents(call: OpenCall): TransformStream<Uint8Array, Uint8Array> {
  const decoder = new TextDecoder();
  let usage = NOTHING_SEEN;
  let unfinished = '';
  const transformer = {
    transform(bytes: Uint8Array, controller: TransformStreamDefaultController<Uint8Array>) {
      const lines = (unfinished + decoder.decode(bytes, { stream: true })).split('\n');
      unfinished = lines.pop()!;
      for (const line of lines) if (line.startsWith('data:')) usage = usageAfter(usage, parsed(line.slice(5)));
      controller.enqueue(bytes);
    },
    flush: () => call.end(usage),
    cancel: () => call.cut(usage),
  };
  call.endWithHandler(() => usage);
  return new TransformStream(
    transformer,
    undefined,
    new ByteLengthQueuingStrategy({ highWaterMark: READ_AHEAD_BYTES }),
  );
}

const isStream = (value: unknown): value is AsyncIterable<unknown> =>
  Symbol.asyncIterator in Object(value) && Object.isExtensible(value);

/** Modifies the stream, which keeps the other methods of its provider's class. */
function recordAtEnd(stream: AsyncIterable<unknown>, record: (usage: ReportedUsage) => Promise<void>): void {
  const events = { [Symbol.asyncIterator]: stream[Symbol.asyncIterator].bind(stream) };
  stream[Symbol.asyncIterator] = async function* () {
    let usage = NOTHING_SEEN;
    try {
      for await (const event of events) {
        usage = usageAfter(usage, event);
        yield event;
      }
    } finally {
      await record(usage);
    }
  };
}
