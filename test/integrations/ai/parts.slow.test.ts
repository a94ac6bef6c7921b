// The conversions between chunks and parts, judged by the AI SDK's own message builder.

import { readUIMessageStream, type UIMessage, type UIMessageChunk, validateUIMessages } from 'ai';
import * as fc from 'fast-check';
import { HIDDEN } from '../../../src/integrations/ai/web/contract.js';
import { hiddenChunks, hiddenParts } from '../../../src/integrations/ai/web/hiding.js';
import { chunksOf, closedParts, messageOf, type UiChunk, type UiPart } from '../../../src/integrations/ai/web/parts.js';
import { caseCount } from '../../support/seeds.js';
import { AI_VERSION } from './version.js';

const plain = <T>(value: T): T => JSON.parse(JSON.stringify(value));
const is7 = AI_VERSION === 7;

async function built(chunks: readonly UiChunk[], start: object = { parts: [], metadata: {} }) {
  let message = { id: 'm', role: 'assistant', ...plain(start) } as UIMessage;
  // The last chunk makes the builder report a trailing step boundary.
  const all = plain([...chunks, { type: 'message-metadata', messageMetadata: {} }]) as UIMessageChunk[];
  for await (message of readUIMessageStream({ message, stream: ReadableStream.from(all), terminateOnError: true }));
  return plain({ parts: message.parts, metadata: message.metadata });
}

const maybe = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined, freq: 2 });
const word = fc.constantFrom('a', 'b c', '"\\\n', 'é😀');
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    fc.constantFrom(null, true, false, 12, 0.5),
    word,
    fc.array(tie('value'), { maxLength: 2 }),
    fc.dictionary(fc.constantFrom('x', 'y'), tie('value'), { noNullPrototype: true }),
  ),
}));
const metadata = maybe(word.map((signature) => ({ provider: { signature } })));

/** Each script is the chunks of one part. */
const text = fc
  .tuple(fc.constantFrom('text', 'reasoning'), fc.array(word, { maxLength: 3 }), metadata, metadata)
  .map(([kind, deltas, first, last]) => (id: string): UiChunk[] => [
    { type: `${kind}-start`, id, providerMetadata: first },
    ...deltas.map((delta) => ({ type: `${kind}-delta`, id, delta })),
    { type: `${kind}-end`, id, providerMetadata: last },
  ]);
const call = fc
  .record({
    input: value,
    output: value,
    cut: maybe(fc.nat(30)),
    dynamic: maybe(fc.constant(true)),
    providerExecuted: maybe(fc.constant(true)),
    title: maybe(word),
    first: metadata,
    last: metadata,
    end: fc.constantFrom('result', 'preliminary', 'error', 'asked', ...(is7 ? ['invalid', 'answered'] : [])),
  })
  .map(({ input, output, cut, first, last, end, ...rest }) => (toolCallId: string): UiChunk[] => {
    const named = { toolCallId, toolName: 'find', ...rest, providerMetadata: first };
    const json = JSON.stringify({ input });
    const deltas = [json.slice(0, cut), json.slice(cut)];
    const result = { type: 'tool-output-available', toolCallId, output, providerMetadata: last };
    const request = { type: 'tool-approval-request', toolCallId, approvalId: `for ${toolCallId}` };
    const endings: Record<string, UiChunk[]> = {
      result: [result],
      preliminary: [{ ...result, output: 'so far', preliminary: true }, result],
      error: [{ type: 'tool-output-error', toolCallId, errorText: 'secret', providerMetadata: last }],
      asked: [request],
      answered: [
        request,
        { type: 'tool-approval-response', approvalId: request.approvalId, approved: false, reason: 'no' },
        { type: 'tool-output-denied', toolCallId },
      ],
    };
    const streamed = deltas.map((inputTextDelta) => ({ type: 'tool-input-delta', toolCallId, inputTextDelta }));
    return [
      ...(cut === undefined ? [] : [{ type: 'tool-input-start', ...named }, ...streamed]),
      end === 'invalid'
        ? { type: 'tool-input-error', ...named, input: { input }, errorText: 'secret' }
        : { type: 'tool-input-available', ...named, input: { input } },
      ...(endings[end] ?? []),
    ];
  });
const whole = fc
  .oneof(
    fc.record({ type: fc.constant('data-note'), id: maybe(word), data: value, transient: maybe(fc.constant(true)) }),
    fc.record({ type: fc.constant('message-metadata'), messageMetadata: fc.record({ nested: value }) }),
    fc.constantFrom(
      { type: 'source-url', sourceId: 's', url: 'https://example.com', providerMetadata: { p: { cited: 'x' } } },
      { type: 'source-document', sourceId: 's', mediaType: 'text/plain', title: 'T' },
      { type: 'file', mediaType: 'image/png', url: 'data:,' },
      { type: 'data-agent', id: 'a', data: { parts: [{ type: 'reasoning', id: '1', text: 'hm', state: 'done' }] } },
      ...(is7
        ? [
            { type: 'custom', kind: 'a.b' },
            { type: 'reasoning-file', mediaType: 'a/b', url: 'data:,' },
          ]
        : []),
    ),
  )
  .map((chunk) => (): UiChunk[] => [chunk]);

/** Steps whose parts interleave, and may be cut off. Steps use the same ids. */
const step = fc
  .tuple(fc.array(fc.oneof(text, call, whole), { maxLength: 4 }), fc.array(fc.nat(), { maxLength: 25, size: 'max' }))
  .map(([makers, turns]): UiChunk[] => {
    const scripts = makers.map((make, i) => make(`id${i}`));
    return [{ type: 'start-step' }, ...turns.flatMap((turn) => scripts[turn % scripts.length]?.shift() ?? [])];
  });
const stream = fc
  .array(fc.tuple(step, fc.nat(4)), { maxLength: 3 })
  .map((steps) => steps.flatMap(([chunks, n]) => [...chunks, { type: is7 && n === 0 ? 'reset-step' : 'finish-step' }]));

/** The SDK generates an id for each approval, even if a provider repeats the id of the call. */
function withOwnApprovalIds(chunks: readonly UiChunk[]): UiChunk[] {
  let steps = 0;
  return chunks.map((chunk) => {
    if (chunk.type === 'start-step') steps += 1;
    return chunk.approvalId === undefined ? chunk : { ...chunk, approvalId: `${chunk.approvalId} in ${steps}` };
  });
}

it('builds the message that the SDK builds, also on top of an earlier one', async () => {
  const property = fc.property(stream, stream, async (first, second) => {
    const start = messageOf(first, { parts: [], metadata: {} });
    const copy = plain(start);
    expect(copy).toEqual(await built(first));
    expect(plain(messageOf(second, start))).toEqual(await built(second, start));
    expect(plain(start)).toEqual(copy);
  });
  await fc.assert(property, { numRuns: caseCount(150) });
});

it('turns a message into chunks from which the SDK builds it again', async () => {
  const property = fc.property(stream, async (chunks) => {
    const message = plain(messageOf(chunks, { parts: [], metadata: {} }));
    expect(await built(chunksOf(message))).toEqual(message);
  });
  await fc.assert(property, { numRuns: caseCount(150) });
});

it('hides the same in parts as in chunks', async () => {
  const property = fc.property(stream, fc.subarray([...HIDDEN]), (chunks, hide) => {
    const parts = hiddenParts(messageOf(chunks).parts, hide);
    expect(plain(parts)).toEqual(plain(messageOf(hiddenChunks(chunks, hide)).parts));
    if (hide.includes('reasoning')) expect(JSON.stringify(parts)).not.toMatch(/reasoning|signature/);
    if (hide.includes('tool-results')) expect(JSON.stringify(parts)).not.toMatch(/secret|so far|cited/);
    if (hide.includes('sub-agents')) expect(JSON.stringify(parts)).not.toMatch(/data-agent/);
  });
  await fc.assert(property, { numRuns: caseCount(300) });
});

it('gives every open call a result that the SDK accepts', async () => {
  const isOpen = ({ toolCallId, state, preliminary }: UiPart) =>
    toolCallId !== undefined && (preliminary || !String(state).startsWith('output-'));
  const property = fc.property(stream.map(withOwnApprovalIds), async (chunks) => {
    const { parts } = messageOf([{ type: 'start-step' }, { type: 'start-step' }, ...chunks]);
    const closed = closedParts(parts, 'Not run.');
    expect(closed.filter(isOpen)).toEqual([]);
    for (const [i, part] of parts.entries()) if (!isOpen(part)) expect(closed[i]).toEqual(part);
    await validateUIMessages({ messages: [{ id: 'm', role: 'assistant', parts: plain(closed) }] });
  });
  await fc.assert(property, { numRuns: caseCount(100) });
});
