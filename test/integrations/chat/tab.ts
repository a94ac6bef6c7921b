/** A browser tab: the class behind useChat, with Muster's transport, and a network that a test can break. */
import { AbstractChat, type ChatInit, type ChatState, type UIMessage } from 'ai';
import { type ChatApproval, chatTransport } from 'muster/chat/browser';
import { eventually } from '../../support/eventually.js';

export type Handler = (request: Request) => Promise<Response>;

export interface TabOptions extends Pick<ChatInit<UIMessage>, 'onToolCall' | 'sendAutomaticallyWhen'> {
  readonly id?: string;
  readonly user?: string;
  readonly follows?: boolean;
}

/** One line for each message. */
export const linesOf = (messages: readonly { readonly parts: readonly object[] }[]): string[] =>
  messages.map(({ parts }) => parts.flatMap(wordsOf).join(' | '));

function wordsOf(part: object): string[] {
  const { type, text, state, data } = Object(part);
  if (type === 'step-start' || type === 'reasoning') return [];
  return [type === 'text' ? text : `${type} ${state ?? data?.state ?? ''}`.trim()];
}

export function openTab(handler: Handler, { id = 'c1', user = 'ann', follows = true, ...init }: TabOptions = {}) {
  const cuts = new Set<() => void>();
  const network = { losesResponses: 0, sends: 0, polls: 0 };
  async function fetch(url: string, options: RequestInit): Promise<Response> {
    if (/revision=[1-9]/.test(url)) network.polls += 1;
    const response = await handler(new Request(new URL(url, 'http://shop.test'), options));
    if (String(options.body).includes('"action":"send"')) network.sends += 1;
    options.signal?.throwIfAborted();
    if (options.method === 'POST' && network.losesResponses > 0) {
      network.losesResponses -= 1;
      await response.body?.cancel();
      throw new TypeError('fetch failed');
    }
    if (response.headers.get('content-type') !== 'text/event-stream') return response;
    const body = new TransformStream({
      start: (out) => void cuts.add(() => out.error(new TypeError('network error'))),
    });
    return new Response(response.body!.pipeThrough(body), response);
  }
  const state: ChatState<UIMessage> = {
    status: 'ready',
    error: undefined,
    messages: [],
    snapshot: structuredClone,
    pushMessage: (message) => state.replaceMessage(state.messages.length, message),
    popMessage: () => state.messages.pop(),
    replaceMessage(index, message) {
      state.messages = state.messages.toSpliced(index, 1, structuredClone(message));
    },
  };
  const transport = chatTransport({ id, fetch, headers: { 'x-user': user } });
  const chat: AbstractChat<UIMessage> = new (class extends AbstractChat<UIMessage> {})({
    ...init,
    id,
    state,
    transport,
  });
  const unfollow = follows ? transport.follow(chat) : () => undefined;
  const lines = () => linesOf(chat.messages);
  const approvals = () =>
    chat.messages
      .flatMap(({ parts }) => parts)
      .flatMap((part) => (part.type === 'data-approval' ? [part.data as ChatApproval] : []))
      .filter(({ state }) => state === 'waiting');
  return {
    chat,
    transport,
    network,
    lines,
    approvals,
    say: (text: string) => chat.sendMessage({ text }),
    shows: (...wanted: (string | RegExp)[]) =>
      eventually(
        lines,
        (seen) =>
          seen.length === wanted.length && wanted.every((line, i) => seen[i] === line || Object(line).test?.(seen[i])),
        { everyMs: 5 },
      ),
    asked: async () => (await eventually(approvals, (found) => found.length > 0, { everyMs: 5 }))[0]!,
    disconnect() {
      for (const cut of cuts) cut();
      cuts.clear();
    },
    /** As React does when it removes the component. */
    close() {
      void chat.stop();
      unfollow();
    },
  };
}

export type Tab = ReturnType<typeof openTab>;

/** The messages of a page that is loaded now. */
export async function stored(
  handler: Handler,
  id = 'c1',
  user = 'ann',
): Promise<{ messages: UIMessage[]; isOpen: boolean }> {
  const response = await handler(new Request(`http://shop.test/api/chat?id=${id}`, { headers: { 'x-user': user } }));
  return response.json() as never;
}
