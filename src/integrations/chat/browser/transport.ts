// chatTransport(): connects useChat to a conversation.
//
// Invariant: at most one stream writes to the page. Whenever none does and no command is in flight, follow() replaces
// the page's messages with the stored ones. So a stream that cannot continue just ends, and the page converges.
import type { ChatTransport, UIMessage } from 'ai';
import type { UiChunk } from '../../ai/web/parts.js';
import type { ChatMessage } from '../conversations/contract.js';
import { type ChatApproval, delayPart, isForPage, type Snapshot, type ToolResult } from '../protocol.js';
import { receiveAnswer } from './answer.js';
import { Outbox } from './outbox.js';
import { type FollowedChat, hasResult, Page } from './page.js';
import { isTransient, pause, Route, type RouteOptions } from './route.js';

/** A shorter outage is not shown as an error. */
const MAX_SILENT_FAILURES = 5;

const ELSEWHERE =
  'The answer waits for a step that began in another tab or before this page was loaded. If it does not continue, write a new message.';

export type ChatTransportOptions = RouteOptions;
type Approval = Pick<ChatApproval, 'task' | 'key'>;
type Sending<Message extends UIMessage> = Parameters<ChatTransport<Message>['sendMessages']>[0];
type Chunks<Message extends UIMessage> = Awaited<ReturnType<ChatTransport<Message>['sendMessages']>>;

/** The transport for useChat. Create one for each conversation, and keep it while the page shows that conversation. */
export const chatTransport = <Message extends UIMessage = UIMessage>(options: ChatTransportOptions) =>
  new ConversationTransport<Message>(options);

export class ConversationTransport<Message extends UIMessage = UIMessage> implements ChatTransport<Message> {
  /** Tells the AI SDK that a resumed stream starts from the beginning of the answer. */
  readonly resumeStreamIsReplay = true;
  readonly #id: string;
  readonly #route: Route;
  readonly #outbox = new Outbox();
  #page: Page | undefined;
  /** The revision that the page shows. Undefined: it may differ from every revision. */
  #revision: number | undefined;
  /** Aborts the stream that writes to the page. */
  #stream: AbortController | undefined;
  /** Ends the streams that a newer one has replaced. useChat would take an earlier end for that of the newer one. */
  readonly #replaced: (() => void)[] = [];
  #resumes = 0;
  #commands: Promise<unknown> = Promise.resolve();
  /** The streams and commands in progress. */
  readonly #work = new Set<Promise<unknown>>();
  /** Aborts when work begins. */
  #quiet = new AbortController();
  /** The tool calls that useChat has received in a stream, and so has passed to `onToolCall`. */
  readonly #calls = new Set<unknown>();
  /** The calls that this page must not run, because another has received them first. */
  readonly #taken = new Set<unknown>();
  /** Whether the page shows ELSEWHERE. */
  #showsDelay = false;
  /** Whether the last stream has ended at tool calls, and #listenForStop() has yet to follow. */
  #endedAtCalls = false;
  /** Set while #listenForStop() resumes. */
  #onlyListens = false;
  /** useChat shows it when it next resumes. */
  #error: unknown;

  constructor(options: ChatTransportOptions) {
    if (typeof options?.id !== 'string' || options.id === '')
      throw new TypeError("chatTransport() needs the option 'id': the id of the conversation, as in useChat({ id }).");
    this.#id = options.id;
    this.#route = new Route(options);
  }

  /** Loads the history, and keeps the page equal to the stored conversation until the returned function is called. */
  follow(chat: FollowedChat<Message>): () => void {
    if (chat.id !== this.#id)
      throw new TypeError(`The chat has the id '${chat.id}', and its transport '${this.#id}'. Give both the same id.`);
    const page = new Page(chat as FollowedChat, this.#outbox);
    const following = new AbortController();
    this.#page = page;
    this.#route.tab ??= randomId();
    this.#revision = undefined;
    void this.#follow(page, following.signal);
    return () => {
      following.abort();
      if (this.#page === page) this.#page = undefined;
    };
  }

  /** Whether follow() has loaded the history. */
  get isLoaded(): boolean {
    return this.#page?.isLoaded === true;
  }

  /** Whether the conversation has turns before those on the page. */
  get hasEarlier(): boolean {
    return this.#page?.before !== undefined;
  }

  /** Adds up to 50 earlier turns to the page. */
  async loadEarlier(): Promise<void> {
    const page = this.#page;
    if (page?.before === undefined) return;
    const { messages, before } = (await this.#route.snapshot({ before: page.before }))!;
    page.showEarlier(messages, before);
  }

  /** Undefined once the conversation has this message. An `unsent` one stays on the page until resend() or discard(). */
  deliveryOf(messageId: string): 'sending' | 'unsent' | undefined {
    return this.#outbox.find(messageId)?.state;
  }

  /** Sends an unsent message again, as the latest one. It is added once, even if the first try did arrive. */
  async resend(messageId: string): Promise<void> {
    const unsent = this.#outbox.find(messageId);
    if (unsent?.state !== 'unsent' || this.#page?.chat.sendMessage === undefined) return;
    this.#outbox.put({ ...unsent, state: 'sending' });
    this.#page.refresh(messageId);
    await this.#page.chat.sendMessage(unsent.message as never);
  }

  /** Removes an unsent message from the page. */
  discard(messageId: string): void {
    if (this.deliveryOf(messageId) !== 'unsent') return;
    this.#outbox.remove(messageId);
    this.#page?.refresh(messageId);
  }

  /** Stops all open answers. While the chat is followed, its own stop() does this too. */
  async stop(): Promise<void> {
    await this.#command({ action: 'stop' });
  }

  /** `approval`: the data of a `data-approval` part. Rejects with a ChatError if the decision does not count. */
  async approve({ task, key }: Approval): Promise<void> {
    await this.#command({ action: 'decide', task, key, approved: true });
  }

  /** Refuses an approval; see approve(). The model is told the reason. */
  async refuse({ task, key }: Approval, reason?: string): Promise<void> {
    await this.#command({ action: 'decide', task, key, approved: false, reason });
  }

  /** Called by useChat to send a message. Resolves to the stream of the answer. */
  async sendMessages(sending: Sending<Message>): Promise<Chunks<Message>> {
    const { headers, abortSignal } = sending;
    const outbox = this.#outbox;
    const messages = sending.messages.filter(
      ({ id }, i, { length }) => i === length - 1 || outbox.find(id)?.state !== 'unsent',
    );
    const asked = askedBy({ ...sending, messages });
    const message = asked.message as ChatMessage | undefined;
    const earlier = outbox.find(message?.id);
    const request = (asked.kind === 'edit' ? undefined : earlier?.request) ?? randomId();
    const body = sending.body ?? earlier?.body;
    const command = {
      action: 'send',
      request,
      revision: this.#revision,
      author: earlier && outbox.viewer,
      body,
      ...asked,
    };
    const stream = this.#begin(abortSignal);
    if (asked.kind === 'results') return this.#deliver(stream, this.#sendResults(command, headers), true);
    const sent = this.#command(command, headers);
    if (message === undefined || (asked.kind !== 'new' && earlier === undefined)) {
      const keepEdit = (error: unknown): never => {
        // The stored message returns to the page, so the edited text becomes a message of its own.
        const edited = { ...message!, id: randomId() };
        outbox.put({ message: edited, request, body, after: message!.id, state: 'unsent' });
        throw error;
      };
      return this.#deliver(stream, asked.kind === 'edit' ? sent.catch(keepEdit) : sent, false);
    }
    const after = messages.findLast(({ id, role }) => role === 'user' && id !== message.id)?.id;
    outbox.put({ message, request, body, after, state: 'sending' });
    this.#page?.refresh();
    const confirmed = sent.then(
      (response) => {
        outbox.remove(message.id);
        return response;
      },
      (error) => {
        if (outbox.find(message.id) !== undefined) outbox.put({ message, request, body, after, state: 'unsent' });
        throw error;
      },
    );
    return this.#deliver(
      stream,
      confirmed.finally(() => this.#page?.refresh()),
      false,
    );
  }

  /** The results stay in the outbox until the route has responded, and follow() sends them again. */
  async #sendResults(command: object, headers?: Sending<Message>['headers']): Promise<Response> {
    this.#outbox.results = command;
    const settle = (): void => {
      if (this.#outbox.results === command) this.#outbox.results = undefined;
    };
    try {
      const response = await this.#command(command, headers);
      settle();
      return response;
    } catch (error) {
      if (!isTransient(error)) settle();
      throw error;
    }
  }

  /** useChat does not send the results that a page gave to taken calls while their stream was replayed. */
  #rescueResults({ last }: Page, snapshot: Snapshot): void {
    const calls = openCalls(snapshot).map(({ toolCallId }) => toolCallId);
    const isAnswered = (id: unknown) => last?.parts.some((part) => part.toolCallId === id && hasResult(part));
    if (!calls.some((id) => this.#taken.has(id)) || !calls.every(isAnswered)) return;
    for (const id of calls) this.#taken.delete(id);
    const results = resultsOf(last as UIMessage);
    this.#outbox.results = { action: 'send', request: randomId(), kind: 'results', answer: last!.id, results };
  }

  /** Called by useChat to resume. Resolves to the stream of the open turn, if there is one. */
  async reconnectToStream({ abortSignal }: { abortSignal?: AbortSignal }): Promise<Chunks<Message> | null> {
    this.#resumes += 1;
    if (this.#onlyListens)
      return new Promise((resolve) => this.#stopOnAbort(abortSignal, undefined, () => resolve(null)));
    const error = this.#error;
    this.#error = undefined;
    if (error !== undefined) throw error;
    const stream = this.#begin(abortSignal);
    let response: Response | undefined;
    try {
      response = await this.#track(this.#route.get({ turn: 'latest' }, stream.signal));
      return response.status === 204 ? null : this.#deliver(stream, Promise.resolve(response), false);
    } finally {
      if (response?.status !== 200) this.#end(stream);
    }
  }

  /** `abortSignal`: that of useChat. */
  #begin(abortSignal: AbortSignal | undefined): AbortController {
    const stream = new AbortController();
    this.#stream?.abort();
    this.#stream = stream;
    this.#revision = undefined;
    this.#stopOnAbort(abortSignal, stream, () => stream.abort());
    return stream;
  }

  /** Stops the answer, unless another stream than `own` writes to the page by then. Calls `end` after any abort. */
  #stopOnAbort(abortSignal: AbortSignal | undefined, own: AbortController | undefined, end: () => void): void {
    abortSignal?.addEventListener('abort', () => {
      const page = this.#page;
      const resumes = this.#resumes;
      // useChat also aborts when its component is removed, and when it resumes again. Neither stops the answer.
      queueMicrotask(() => {
        if ((this.#stream ?? own) === own && page !== undefined && this.#page === page && this.#resumes === resumes)
          this.stop().catch((error) => {
            this.#error = error;
          });
        end();
      });
    });
  }

  /**
   * useChat's stop() only aborts its requests, and it has none while the page runs a tool. A request to resume that
   * stays unanswered gives it one, and keeps the status 'ready', without which it would send no result.
   */
  #listenForStop({ chat }: Page): void {
    this.#endedAtCalls = false;
    this.#onlyListens = true;
    void chat.resumeStream();
    this.#onlyListens = false;
  }

  #identify(viewer: string): void {
    for (const id of this.#outbox.open(viewer)) this.#page?.refresh(id);
  }

  #end(stream: AbortController): void {
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    this.#endReplaced();
  }

  /** Returns whether there were any. */
  #endReplaced(): boolean {
    const ends = this.#replaced.splice(0);
    for (const end of ends) end();
    return ends.length > 0;
  }

  #deliver(stream: AbortController, responding: Promise<Response>, continues: boolean): Chunks<Message> {
    const { signal } = stream;
    const receive = async (chunks: ReadableStreamDefaultController<UiChunk>): Promise<boolean> => {
      const response = await responding;
      if (response.status === 204) return false;
      if (continues && this.#showsDelay) chunks.enqueue(delayPart(''));
      this.#showsDelay = false;
      const isComplete = await receiveAnswer(this.#route, response, {
        continues,
        signal,
        onViewer: (viewer) => this.#identify(viewer),
        onChunk: (chunk) => {
          const isCall = chunk.type === 'tool-input-available';
          if (isCall) this.#calls.add(chunk.toolCallId);
          this.#endedAtCalls = chunk.finishReason === 'tool-calls';
          // useChat stops reading at an error, and the replaced streams must end before that.
          if (chunk.type === 'error') errors.push(chunk);
          // useChat passes every call to `onToolCall`, except a provider's.
          else if (isCall && taken.has(chunk.toolCallId)) chunks.enqueue({ ...chunk, providerExecuted: true });
          else chunks.enqueue(chunk);
        },
        onTaken: ({ calls }) => {
          for (const call of calls) taken.add(call);
          for (const call of taken) this.#taken.add(call);
        },
        onMessages: ({ messages, before }) => this.#page?.show(messages, before, true),
      });
      if (isComplete || signal.aborted || this.#page !== undefined) return isComplete;
      throw new Error('STREAM_INTERRUPTED: The answer has changed. Call follow(), or resume the stream.');
    };
    const errors: UiChunk[] = [];
    const taken = new Set<unknown>();
    const deliver = async (chunks: ReadableStreamDefaultController<UiChunk>): Promise<void> => {
      const [outcome] = await Promise.allSettled([receive(chunks)]);
      if (this.#stream === stream && this.#endReplaced()) await new Promise((resolve) => setTimeout(resolve));
      // After an abort, useChat reports no error, and sends nothing automatically.
      const abort = (): void => chunks.error(new DOMException('The stream was replaced.', 'AbortError'));
      if (outcome.status === 'rejected') chunks.error(outcome.reason);
      else if (this.#stream !== stream && this.#stream !== undefined) this.#replaced.push(abort);
      else if (!outcome.value || signal.aborted) abort();
      else {
        for (const chunk of errors) chunks.enqueue(chunk);
        chunks.close();
      }
      this.#end(stream);
    };
    return new ReadableStream<UiChunk>({
      start: (chunks) => void this.#track(deliver(chunks)),
      cancel: () => stream.abort(),
    }) as Chunks<Message>;
  }

  /** Commands reach the route in order, and are completed even if the page leaves the conversation. */
  #command(command: object, headers?: Sending<Message>['headers']): Promise<Response> {
    const sent = this.#commands.then(() => this.#route.post(command, headers));
    // The caller receives the error.
    this.#commands = sent.catch(() => undefined);
    return this.#track(sent);
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#work.add(work);
    this.#quiet.abort();
    return work.finally(() => this.#work.delete(work));
  }

  /** The page shows this snapshot, and there is nothing to stream. */
  async #rest(page: Page, snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    if (openCalls(snapshot).length > 0) this.#listenForStop(page);
    this.#revision = snapshot.hasRunningTools ? undefined : snapshot.revision;
    if (snapshot.hasRunningTools) await pause(3, signal);
  }

  /** The page that has received a call may be gone. The call may have taken effect there, so only the user can decide. */
  #withDelay(snapshot: Snapshot): Snapshot['messages'] {
    const { messages, isOpen } = snapshot;
    this.#showsDelay = !isOpen && openCalls(snapshot).some(({ toolCallId }) => this.#taken.has(toolCallId));
    if (!this.#showsDelay) return messages;
    const answer = messages.at(-1)!;
    return [...messages.slice(0, -1), { ...answer, parts: [...answer.parts, delayPart(ELSEWHERE)] }];
  }

  async #follow(page: Page, following: AbortSignal): Promise<void> {
    let [failures, resumes, hasShownError, hasMessages] = [0, 0, false, false];
    for (let isFirst = true; !following.aborted; isFirst = false) {
      if (!isFirst) await whenVisible(following);
      while (this.#work.size > 0) await Promise.allSettled(this.#work);
      if (following.aborted) return;
      if (this.#endedAtCalls) this.#listenForStop(page);
      this.#quiet = new AbortController();
      const signal = AbortSignal.any([following, this.#quiet.signal]);
      try {
        if (this.#outbox.results !== undefined) {
          // The next snapshot shows the answer to them.
          await (await this.#sendResults(this.#outbox.results)).body?.cancel();
          this.#revision = undefined;
          continue;
        }
        const snapshot = await this.#route.snapshot({ revision: this.#revision }, signal);
        if (signal.aborted) continue;
        failures = 0;
        if (snapshot === undefined) continue;
        this.#identify(snapshot.viewer);
        if (this.#outbox.results !== undefined) continue;
        const calls = openCalls(snapshot);
        const hasNewCall = calls.some(({ toolCallId }) => !this.#calls.has(toolCallId));
        const messages = hasNewCall ? withPendingCalls(snapshot) : this.#withDelay(snapshot);
        // A new conversation keeps the messages with which the application has started it.
        page.show(messages, snapshot.before, snapshot.revision === 0 && !hasMessages);
        hasMessages = snapshot.revision > 0;
        this.#rescueResults(page, snapshot);
        if (this.#outbox.results !== undefined) continue;
        // useChat streams only into the last message.
        if (snapshot.isOpen && this.#outbox.find(page.last?.id) !== undefined) {
          await pause(3, signal);
          continue;
        }
        if (!snapshot.isOpen) resumes = 0;
        else if (resumes++ > 1) await pause(Math.min(resumes, 3), signal);
        if (signal.aborted) continue;
        for (const { toolCallId } of calls) this.#calls.add(toolCallId);
        if (snapshot.isOpen || hasNewCall || hasShownError || this.#error !== undefined) await page.chat.resumeStream();
        else await this.#rest(page, snapshot, signal);
        hasShownError = false;
      } catch (error) {
        if (signal.aborted) continue;
        failures = isTransient(error) ? failures + 1 : Number.POSITIVE_INFINITY;
        this.#revision = undefined;
        if (failures > MAX_SILENT_FAILURES && !hasShownError) {
          [this.#error, hasShownError] = [error, true];
          await page.chat.resumeStream();
        }
        await pause(failures, signal);
      }
    }
  }
}

const openCalls = ({ messages }: Snapshot) => messages.at(-1)?.parts.filter(isForPage) ?? [];

/** A replay of the stream follows, which would overwrite a result. So the calls do not ask for one yet. */
function withPendingCalls({ messages }: Snapshot): Snapshot['messages'] {
  const answer = messages.at(-1)!;
  const parts = answer.parts.map((part) => (isForPage(part) ? { ...part, state: 'input-streaming' } : part));
  return [...messages.slice(0, -1), { ...answer, parts }];
}

function askedBy<Message extends UIMessage>({ trigger, messageId, messages }: Sending<Message>) {
  const last = messages.at(-1);
  if (trigger === 'regenerate-message')
    return { kind: 'regenerate', message: messages.findLast(({ role }) => role === 'user') };
  if (last?.role === 'assistant') return { kind: 'results', answer: last.id, results: resultsOf(last) };
  if (messageId !== undefined) return { kind: 'edit', message: last };
  return { kind: 'new', message: last, results: resultsOf(messages.at(-2)) };
}

/** An answer ends with the step that calls the page's tools. The route ignores the results of other tools. */
function resultsOf(answer: UIMessage | undefined): ToolResult[] {
  const parts = answer?.parts ?? [];
  return parts.slice(parts.findLastIndex(({ type }) => type === 'step-start') + 1).flatMap((part): ToolResult[] => {
    if (!('toolCallId' in part) || part.providerExecuted) return [];
    const { toolCallId } = part;
    if (part.state === 'output-error') return [{ toolCallId, errorText: part.errorText }];
    return part.state === 'output-available' ? [{ toolCallId, output: part.output }] : [];
  });
}

/** crypto.randomUUID() exists only on pages with HTTPS. */
const randomId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-');

interface Visibility extends EventTarget {
  readonly hidden: boolean;
}

/** Over HTTP/1.1, all tabs of a site share six connections, so hidden tabs do not wait for changes. */
function whenVisible(signal: AbortSignal): Promise<void> | undefined {
  const { document } = globalThis as { document?: Visibility };
  if (!document?.hidden) return undefined;
  return new Promise((resolve) =>
    document.addEventListener('visibilitychange', () => resolve(), { once: true, signal }),
  );
}
