// UiMessage, judged by the AI SDK's own parser and message builder.
import { readUIMessageStream, type UIMessage, type UIMessageChunk, uiMessageChunkSchema } from 'ai';
import * as fc from 'fast-check';
import { type Emitted, type UiChunk, UiMessage } from '../../../../src/integrations/ai/web/ui-message.js';
import { caseCount } from '../../../support/seeds.js';

/** Version 6 lacks `reset-step`, so this applies it as version 7 does. test/e2e/ai-sdk-chat.full.test.ts runs version 7. */
async function partsOf(chunks: readonly UiChunk[]): Promise<UIMessage['parts']> {
  let message: UIMessage = { id: 'm', role: 'assistant', parts: [] };
  let pending: UiChunk[] = [];
  const apply = async (): Promise<void> => {
    for (const chunk of pending) expect(await uiMessageChunkSchema().validate!(chunk)).toMatchObject({ success: true });
    const stream = new ReadableStream<UIMessageChunk>({
      start(controller) {
        // The last chunk makes the builder report a trailing step boundary.
        for (const chunk of [...pending, { type: 'message-metadata', messageMetadata: {} }])
          controller.enqueue(structuredClone(chunk) as UIMessageChunk);
        controller.close();
      },
    });
    for await (message of readUIMessageStream({ message, stream, terminateOnError: true }));
    pending = [];
  };
  for (const chunk of chunks) {
    if (chunk.type !== 'reset-step') pending.push(chunk);
    else {
      await apply();
      message.parts.length = message.parts.findLastIndex(({ type }) => type === 'step-start') + 1;
    }
  }
  await apply();
  return message.parts;
}

const translate = (...data: unknown[]): UiChunk[] => {
  const message = new UiMessage('t');
  return [...data.flatMap((one) => message.add({ data: one, task: 't', segment: 's' })), ...message.close()];
};

const modelCall = (name: string): unknown[] => [
  { type: 'start-step' },
  { type: 'text-start', id: '0' },
  { type: 'text-delta', id: '0', delta: `${name} ` },
  { type: 'text-delta', id: '0', delta: 'said' },
  { type: 'text-end', id: '0' },
  { type: 'tool-input-start', toolCallId: name, toolName: 'search' },
  { type: 'tool-input-delta', toolCallId: name, inputTextDelta: '{}' },
  { type: 'tool-input-available', toolCallId: name, toolName: 'search', input: {} },
  { type: 'finish-step' },
];

it('turns strings into text, passes UI chunks through, and wraps everything else', async () => {
  const malformed = [
    { type: 'file', path: 'a' },
    { type: 'tool-output-available', toolCallId: 'x' },
    { type: 'finish' },
  ];
  const parts = await partsOf(translate('a', 'b', { type: 'data-weather', data: 5 }, 'c', null, ...malformed));
  expect(parts).toMatchObject([
    { type: 'text', text: 'ab', state: 'done' },
    { type: 'data-weather', data: 5 },
    { type: 'text', text: 'c', state: 'done' },
    ...[null, ...malformed].map((data) => ({ type: 'data-chunk', data })),
  ]);
});

it('starts and ends a part whose deltas come alone', async () => {
  expect(await partsOf(translate({ type: 'reasoning-delta', id: 'r', delta: 'hm' }))).toMatchObject([
    { type: 'reasoning', text: 'hm', state: 'done' },
  ]);
});

it('keeps the order of text around a step', async () => {
  const message = new UiMessage('t');
  const chunks = [
    { data: 'a', task: 't', segment: 'outside' },
    { data: 'b', task: 't', segment: 'one', step: 'one' },
    { data: 'c', task: 't', segment: 'outside' },
  ].flatMap((chunk) => message.add(chunk));
  expect(await partsOf(chunks)).toMatchObject([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
});

it('keeps the text of parallel tasks apart, between that of their parent', async () => {
  const message = new UiMessage('t');
  const chunks = ['t1', 'a1', 'b1', 'a2', 'b2', 't2'].flatMap((data) =>
    message.add({ data, task: data[0]!, segment: data[0]! }),
  );
  expect(await partsOf(chunks)).toMatchObject([{ text: 't1' }, { text: 'a1a2' }, { text: 'b1b2' }, { text: 't2' }]);
});

it('replaces a failed model call in place, with one step boundary', async () => {
  const message = new UiMessage('t');
  const add = (segment: string, data: unknown[]) =>
    data.flatMap((one) => message.add({ data: one, task: 't', segment, step: 's' }));
  const chunks = [
    ...add('1', modelCall('first')),
    ...add('2', modelCall('failed').slice(0, 3)),
    ...message.discard(['2'])!,
    ...add('3', modelCall('second')),
  ];
  expect(await partsOf(chunks)).toEqual(await partsOf(translate(...modelCall('first'), ...modelCall('second'))));
  expect(message.discard(['1'])).toBeUndefined();
});

it('cannot retract the result of a tool call in an earlier step, or resend more than it keeps', () => {
  const message = new UiMessage('t');
  for (const data of [...modelCall('call'), { type: 'start-step' }]) message.add({ data, task: 't', segment: 'model' });
  message.add({ data: { type: 'tool-output-available', toolCallId: 'call', output: 1 }, task: 't', segment: 'tool' });
  expect(message.discard(['tool'])).toBeUndefined();

  const long = new UiMessage('t');
  for (let i = 0; i < 20; i++) long.add({ data: 'x'.repeat(65_000), task: 't', segment: 'long' });
  long.add({ data: 'y', task: 't', segment: 'short' });
  expect(long.discard(['short'])).toBeUndefined();
  expect(long.discard(['short', 'long'])).toEqual([{ type: 'reset-step' }]);
});

it('shows exactly the runs that counted, however steps interleave and fail', async () => {
  const move = fc.record({
    step: fc.integer({ min: 0, max: 3 }),
    fails: fc.integer({ min: 0, max: 9 }).map((n) => n === 0),
  });
  const property = fc.property(fc.array(move, { maxLength: 60, size: 'max' }), async (moves) => {
    const steps = [0, 1, 2, 3].map((index) => ({ index, run: 0, at: 0 }));
    const segmentOf = ({ index, run }: (typeof steps)[number]): string => `${index}.${run}`;
    const script = (step: (typeof steps)[number]): unknown[] =>
      step.index < 2 ? modelCall(segmentOf(step)) : [`${segmentOf(step)} said`, { of: segmentOf(step) }];
    let message = new UiMessage('t');
    let counted: Emitted[] = [];
    let sent: UiChunk[] = [];
    const advance = (step: (typeof steps)[number]): void => {
      const chunk = { data: script(step)[step.at++], task: 't', segment: segmentOf(step), step: String(step.index) };
      counted.push(chunk);
      sent.push(...message.add(chunk));
    };
    for (const { step: index, fails } of moves) {
      const step = steps[index]!;
      if (!fails) {
        if (step.at < script(step).length) advance(step);
        continue;
      }
      const failed = segmentOf(step);
      counted = counted.filter(({ segment }) => segment !== failed);
      Object.assign(step, { run: step.run + 1, at: 0 });
      const retraction = message.discard([failed]);
      if (retraction !== undefined) sent.push(...retraction);
      else {
        // The client resumes from the start.
        message = new UiMessage('t');
        sent = counted.flatMap((chunk) => message.add(chunk));
      }
    }
    for (const step of steps) while (step.at < script(step).length) advance(step);
    const shown = (await partsOf([...sent, ...message.close()])).flatMap((part) => {
      if (part.type === 'step-start') return [];
      if (part.type === 'text') return `${part.text} ${part.state}`;
      return 'toolCallId' in part ? `${part.toolCallId} ${part.state}` : JSON.stringify(part);
    });
    const expected = steps.flatMap((step) => [
      `${segmentOf(step)} said done`,
      step.index < 2
        ? `${segmentOf(step)} input-available`
        : JSON.stringify({ type: 'data-chunk', data: { of: segmentOf(step) } }),
    ]);
    expect(shown.sort()).toEqual(expected.sort());
  });
  await fc.assert(property, { numRuns: caseCount(100) });
});
