/** The wire formats of `model-server.ts`: one answer as a whole body or as stream events, in each protocol. */

// biome-ignore lint/suspicious/noExplicitAny: JSON of a foreign protocol, as the test expects it.
export type Wire = any;

/** `input` includes `cacheRead` and `cacheWrite`, and `output` includes `reasoning`. Only Anthropic reports `cacheWrite`. */
export interface Usage {
  readonly input: number;
  readonly output: number;
  readonly cacheRead: number;
  readonly cacheWrite: number;
  readonly reasoning: number;
}

export interface Answer {
  readonly id: string;
  readonly model: string;
  readonly pieces: readonly string[];
  readonly reasoning: string | undefined;
  readonly toolCalls: readonly { readonly id: string; readonly name: string; readonly json: string }[];
  readonly ending: 'stop' | 'tools' | 'refusal' | 'truncated';
  readonly usage: Usage | undefined;
}

interface StreamEvent {
  readonly data: Wire;
  /** The event carries one of the answer's `pieces`. */
  readonly isPiece?: boolean;
}

interface Format {
  readonly path: string;
  toolResults(request: Wire): string[];
  whole(answer: Answer): Wire;
  events(answer: Answer, request: Wire): Iterable<StreamEvent>;
  errorEvent(error: object): Wire;
}

const CREATED = 1_700_000_000;

const textOf = (content: Wire): string =>
  Array.isArray(content) ? content.map((part) => part.text ?? JSON.stringify(part)).join('') : String(content ?? '');
const halves = (text: string) => [text.slice(0, text.length >> 1), text.slice(text.length >> 1)];

const CHAT_ENDINGS = { stop: 'stop', tools: 'tool_calls', refusal: 'stop', truncated: 'length' };

const chatUsage = ({ usage }: Answer) =>
  usage && {
    prompt_tokens: usage.input,
    completion_tokens: usage.output,
    total_tokens: usage.input + usage.output,
    prompt_tokens_details: { cached_tokens: usage.cacheRead },
    completion_tokens_details: { reasoning_tokens: usage.reasoning },
  };

const chat: Format = {
  path: '/chat/completions',
  toolResults: ({ messages }) =>
    messages.filter(({ role }: Wire) => role === 'tool').map(({ content }: Wire) => textOf(content)),
  errorEvent: (error) => ({ error }),

  whole(answer) {
    const text = answer.pieces.join('') || null;
    const calls = answer.toolCalls.map(({ id, name, json }) => ({
      id,
      type: 'function',
      function: { name, arguments: json },
    }));
    const message = {
      role: 'assistant',
      content: answer.ending === 'refusal' ? null : text,
      refusal: answer.ending === 'refusal' ? text : null,
      reasoning_content: answer.reasoning,
      tool_calls: calls.length > 0 ? calls : undefined,
    };
    return {
      id: `chatcmpl-${answer.id}`,
      object: 'chat.completion',
      created: CREATED,
      model: answer.model,
      choices: [{ index: 0, message, finish_reason: CHAT_ENDINGS[answer.ending] }],
      usage: chatUsage(answer),
    };
  },

  *events(answer, request) {
    const head = {
      id: `chatcmpl-${answer.id}`,
      object: 'chat.completion.chunk',
      created: CREATED,
      model: answer.model,
    };
    const chunk = (delta: object, finish: string | null = null) => ({
      data: { ...head, choices: [{ index: 0, delta, finish_reason: finish }] },
    });
    yield chunk({ role: 'assistant', content: '' });
    if (answer.reasoning) yield chunk({ reasoning_content: answer.reasoning });
    const field = answer.ending === 'refusal' ? 'refusal' : 'content';
    for (const piece of answer.pieces) yield { ...chunk({ [field]: piece }), isPiece: true };
    for (const [index, { id, name, json }] of answer.toolCalls.entries()) {
      yield chunk({ tool_calls: [{ index, id, type: 'function', function: { name, arguments: '' } }] });
      for (const half of halves(json)) yield chunk({ tool_calls: [{ index, function: { arguments: half } }] });
    }
    yield chunk({}, CHAT_ENDINGS[answer.ending]);
    // Like OpenAI, the server reports the usage of a stream only on request.
    if (request.stream_options?.include_usage && answer.usage)
      yield { data: { ...head, choices: [], usage: chatUsage(answer) } };
    yield { data: '[DONE]' };
  },
};

function responseItems({ id, pieces, reasoning, toolCalls, ending }: Answer): Wire[] {
  const items: Wire[] = [];
  const text = pieces.join('');
  if (reasoning)
    items.push({ type: 'reasoning', id: `rs_${id}`, summary: [{ type: 'summary_text', text: reasoning }] });
  if (pieces.length > 0) {
    const part =
      ending === 'refusal' ? { type: 'refusal', refusal: text } : { type: 'output_text', text, annotations: [] };
    const status = ending === 'truncated' ? 'incomplete' : 'completed';
    items.push({ type: 'message', id: `msg_${id}`, role: 'assistant', status, content: [part] });
  }
  for (const [index, call] of toolCalls.entries())
    items.push({
      type: 'function_call',
      id: `fc_${id}_${index}`,
      call_id: call.id,
      name: call.name,
      arguments: call.json,
      status: 'completed',
    });
  return items;
}

function* responseItemEvents(item: Wire, index: number, pieces: readonly string[]): Iterable<StreamEvent> {
  const event = (type: string, fields: object) => ({
    data: { type: `response.${type}`, output_index: index, item_id: item.id, ...fields },
  });
  if (item.type === 'reasoning') {
    const [part] = item.summary;
    yield event('output_item.added', { item: { ...item, summary: [] } });
    yield event('reasoning_summary_part.added', { summary_index: 0, part: { ...part, text: '' } });
    yield event('reasoning_summary_text.delta', { summary_index: 0, delta: part.text });
    yield event('reasoning_summary_part.done', { summary_index: 0, part });
  } else if (item.type === 'message') {
    const [part] = item.content;
    const field = part.type === 'refusal' ? 'refusal' : 'text';
    yield event('output_item.added', { item: { ...item, status: 'in_progress', content: [] } });
    yield event('content_part.added', { content_index: 0, part: { ...part, [field]: '' } });
    for (const delta of pieces) yield { ...event(`${part.type}.delta`, { content_index: 0, delta }), isPiece: true };
    yield event(`${part.type}.done`, { content_index: 0, [field]: part[field] });
    yield event('content_part.done', { content_index: 0, part });
  } else {
    yield event('output_item.added', { item: { ...item, status: 'in_progress', arguments: '' } });
    for (const delta of halves(item.arguments)) yield event('function_call_arguments.delta', { delta });
    yield event('function_call_arguments.done', { arguments: item.arguments });
  }
  yield event('output_item.done', { item });
}

const responses: Format = {
  path: '/responses',
  toolResults: ({ input }) =>
    (Array.isArray(input) ? input : [])
      .filter(({ type }) => type === 'function_call_output')
      .map(({ output }) => textOf(output)),
  errorEvent: (error) => ({ type: 'error', sequence_number: 0, error }),

  whole(answer) {
    const { usage, ending } = answer;
    return {
      id: `resp_${answer.id}`,
      object: 'response',
      created_at: CREATED,
      model: answer.model,
      status: ending === 'truncated' ? 'incomplete' : 'completed',
      incomplete_details: ending === 'truncated' ? { reason: 'max_output_tokens' } : null,
      output: responseItems(answer),
      usage: usage && {
        input_tokens: usage.input,
        output_tokens: usage.output,
        total_tokens: usage.input + usage.output,
        input_tokens_details: { cached_tokens: usage.cacheRead },
        output_tokens_details: { reasoning_tokens: usage.reasoning },
      },
    };
  },

  *events(answer) {
    const response = responses.whole(answer);
    const started = { ...response, status: 'in_progress', incomplete_details: null, output: [], usage: null };
    const all: StreamEvent[] = [
      { data: { type: 'response.created', response: started } },
      ...response.output.flatMap((item: Wire, index: number) => [...responseItemEvents(item, index, answer.pieces)]),
      { data: { type: `response.${response.status}`, response } },
    ];
    for (const [index, event] of all.entries()) yield { ...event, data: { ...event.data, sequence_number: index } };
  },
};

const MESSAGE_ENDINGS = { stop: 'end_turn', tools: 'tool_use', refusal: 'refusal', truncated: 'max_tokens' };

const messageHead = ({ id, model, usage }: Answer) => ({
  id: `msg_${id}`,
  type: 'message',
  role: 'assistant',
  model,
  stop_sequence: null,
  // Anthropic's input_tokens excludes the tokens of its cache.
  usage: usage && {
    input_tokens: usage.input - usage.cacheRead - usage.cacheWrite,
    cache_read_input_tokens: usage.cacheRead,
    cache_creation_input_tokens: usage.cacheWrite,
    output_tokens: usage.output,
  },
});

const messages: Format = {
  path: '/messages',
  toolResults: (request) =>
    request.messages
      .flatMap(({ content }: Wire) => (Array.isArray(content) ? content : []))
      .filter(({ type }: Wire) => type === 'tool_result')
      .map(({ content }: Wire) => textOf(content)),
  errorEvent: (error) => ({ type: 'error', error }),

  whole: (answer) => ({
    ...messageHead(answer),
    stop_reason: MESSAGE_ENDINGS[answer.ending],
    content: [
      ...(answer.reasoning ? [{ type: 'thinking', thinking: answer.reasoning, signature: 'signed' }] : []),
      ...(answer.pieces.length > 0 ? [{ type: 'text', text: answer.pieces.join('') }] : []),
      ...answer.toolCalls.map(({ id, name, json }) => ({ type: 'tool_use', id, name, input: JSON.parse(json) })),
    ],
  }),

  *events(answer) {
    const head = messageHead(answer);
    let index = -1;
    function* block(start: object, deltas: readonly object[], isPiece = false): Iterable<StreamEvent> {
      index += 1;
      yield { data: { type: 'content_block_start', index, content_block: start } };
      for (const delta of deltas) yield { data: { type: 'content_block_delta', index, delta }, isPiece };
      yield { data: { type: 'content_block_stop', index } };
    }
    const usage = head.usage && { ...head.usage, output_tokens: 1 };
    yield { data: { type: 'message_start', message: { ...head, usage, content: [], stop_reason: null } } };
    if (answer.reasoning)
      yield* block({ type: 'thinking', thinking: '', signature: '' }, [
        { type: 'thinking_delta', thinking: answer.reasoning },
        { type: 'signature_delta', signature: 'signed' },
      ]);
    if (answer.pieces.length > 0)
      yield* block(
        { type: 'text', text: '' },
        answer.pieces.map((text) => ({ type: 'text_delta', text })),
        true,
      );
    for (const { id, name, json } of answer.toolCalls)
      yield* block(
        { type: 'tool_use', id, name, input: {} },
        halves(json).map((half) => ({ type: 'input_json_delta', partial_json: half })),
      );
    const delta = { stop_reason: MESSAGE_ENDINGS[answer.ending], stop_sequence: null };
    yield { data: { type: 'message_delta', delta, usage: { output_tokens: answer.usage?.output } } };
    yield { data: { type: 'message_stop' } };
  },
};

export const PROTOCOLS = { chat, responses, messages };
export type Protocol = keyof typeof PROTOCOLS;
