// Reservations are judged by what calls spend against a budget, and by which calls the budget refuses.
import { deflateSync } from 'node:zlib';
import { generateText, type UserContent } from 'ai';
import * as fc from 'fast-check';
import type { Durable } from 'muster/ai';
import { caseCount } from '../../support/seeds.js';
import { PRICES, useFleet } from './fleet.js';
import { chat, message, providers } from './wire.js';

const fleet = useFleet();
const OUTPUT = 200;

function pdf(pages: number, isCompressed = false): UserContent {
  const objects = Buffer.from('<</Type/Page/Parent 1 0 R>>\n'.repeat(pages));
  const body = isCompressed ? ['<</Type/ObjStm/Filter/FlateDecode>>\nstream\n', deflateSync(objects)] : [objects];
  const data = Buffer.concat(
    ['%PDF-1.5\n<</Type/Pages>>\n', ...body, '\nendstream'].map((each) => Buffer.from(each as string)),
  );
  return [{ type: 'file', mediaType: 'application/pdf', data }];
}

function wav(seconds: number): UserContent {
  const data = Buffer.alloc(44 + seconds * 1000);
  data.write('RIFF....WAVEfmt ');
  data.writeUInt32LE(1000, 28);
  return [{ type: 'file', mediaType: 'audio/wav', data }];
}

/** Prompts by size, with the tokens that a provider typically counts for them. */
const PROMPTS = {
  prose: (n) => ['The parcel left the depot early on Monday. '.repeat(n * 100), n * 900],
  numbers: (n) => ['17.25,3,'.repeat(n * 100), n * 600],
  chinese: (n) => ['包裹周一早上离开了仓库。'.repeat(n * 100), n * 1100],
  pdf: (n) => [pdf(n), n * 2000],
  compressedPdf: (n) => [pdf(n, true), n * 2000],
  images: (n) => [Array(n).fill({ type: 'file', mediaType: 'image/png', data: Buffer.alloc(50) }), n * 1400],
  audio: (n) => [wav(n * 10), n * 100],
  unreadable: (n) => [pdf(0), 2000 + n * 1500],
} satisfies Record<string, (n: number) => [UserContent, number]>;

/** Makes the calls concurrently. A response waits for a turn of the event loop, in which other calls can begin. */
async function spend(calls: [UserContent, number][], budget: Record<string, number>, isClaude = true) {
  let [running, together] = [0, 0];
  const { anthropic, openai } = providers(async (body) => {
    together = Math.max(together, ++running);
    await new Promise(setImmediate);
    running -= 1;
    const input = calls[Math.round(body.temperature * 100)]![1];
    if (isClaude) return message(body, { input_tokens: input, output_tokens: OUTPUT });
    return chat(body, { prompt_tokens: input, completion_tokens: OUTPUT });
  });
  const ask = async (ai: Durable, content: UserContent, i: number) => {
    const model = ai.model(isClaude ? anthropic('claude-sonnet-4-5') : openai.chat('gpt-4o'));
    const messages = [{ role: 'user' as const, content }];
    await generateText({ model, messages, temperature: i / 100, maxOutputTokens: OUTPUT });
  };
  const refused: number[] = [];
  const { spent, reserved } = await fleet.run(
    async (ai) => {
      const ends = await Promise.allSettled(calls.map(([content], i) => ask(ai, content, i)));
      for (const [i, end] of ends.entries()) {
        if (end.status === 'fulfilled') continue;
        expect(end.reason.code).toBe('BUDGET_SPENT');
        refused.push(i);
      }
    },
    { budget },
  );
  expect(reserved).toEqual([]);
  return { spent, refused, together };
}

it('a budget is exceeded by less than one call, and refuses no call that it covers twice', async () => {
  const plan = fc.record({
    kind: fc.constantFrom(...(Object.keys(PROMPTS) as (keyof typeof PROMPTS)[])),
    sizes: fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1, maxLength: 6 }),
    density: fc.constantFrom(0.75, 1, 1.4),
    share: fc.constantFrom(0.2, 0.5, 0.9, 1.5, 3),
    unit: fc.constantFrom('usd', 'tokens'),
  });
  const property = fc.property(plan, async ({ kind, sizes, density, share, unit }) => {
    const calls = sizes.map((n): [UserContent, number] => {
      const [content, tokens] = PROMPTS[kind](n);
      return [content, Math.round(tokens * density)];
    });
    const isClaude = kind !== 'audio';
    const [inputRate, outputRate] = unit === 'tokens' ? [1, 1] : isClaude ? [3e-6, 15e-6] : [2.5e-6, 10e-6];
    const costs = calls.map(([, input]) => input * inputRate + OUTPUT * outputRate);
    const limit = share * costs.reduce((a, b) => a + b);
    const { spent, refused } = await spend(calls, { [unit]: limit }, isClaude);
    const used = spent[unit] ?? 0;
    expect(used - limit).toBeLessThan(Math.max(...costs));
    for (const i of refused) expect(limit - used).toBeLessThan(2 * costs[i]!);
  });
  await fc.assert(property, { numRuns: caseCount(40) });
});

it('calls that the budget covers run together', async () => {
  const { refused, together } = await spend(Array(4).fill(PROMPTS.pdf(5)), { usd: 1 });
  expect([refused, together > 1]).toEqual([[], true]);
});

it.each([
  ['more', 55_000, 2],
  ['fewer', 3000, 8],
])('calls that wait learn that a page has %s tokens than estimated', async (_, tokens, made) => {
  const limit = made * (tokens + OUTPUT) + tokens / 2;
  const { spent } = await spend(Array(10).fill([pdf(10), tokens]), { tokens: limit });
  expect(spent.tokens).toBe(made * (tokens + OUTPUT));
});

it('a call of unknown size neither asks for more nor waits for a reservation of its own handler', async () => {
  const { anthropic } = providers((body) => message(body, { input_tokens: 3000, output_tokens: 1 }));
  const ended = await fleet.run(
    async (ai, flow) => {
      await flow.context.reserve({ tokens: 1000 });
      const call = { model: ai.model(anthropic('claude-sonnet-4-5')), maxOutputTokens: 10 };
      const ask = () => generateText({ ...call, messages: [{ role: 'user', content: pdf(0) }] });
      return (await Promise.all([ask(), ask(), ask()])).length;
    },
    { budget: { tokens: 20_000 }, onBudgetSpent: 'ask' },
  );
  expect(ended).toMatchObject({ output: 3, spent: { tokens: 9003 } });
});

describe('a server that rejects the limit of the answer', () => {
  async function limitsSent(why: string, allowed: number, maxOutputTokens?: number) {
    const { openai, bodies } = providers((body) =>
      body.max_tokens > allowed
        ? Response.json({ error: { message: why.replace('N', body.max_tokens) } }, { status: 400 })
        : chat(body, { prompt_tokens: 1, completion_tokens: 1 }),
    );
    const { error } = await fleet.run(
      async (ai) => {
        await generateText({
          model: ai.model(openai.chat('small'), { prices: PRICES }),
          prompt: 'Hi',
          maxOutputTokens,
        });
      },
      { budget: { usd: 1 } },
    );
    return [bodies.map((body) => body.max_tokens), error?.code];
  }

  it("gets a lower one in place of Muster's default", async () => {
    expect(await limitsSent('max_tokens is too large: N', 4096)).toEqual([[8192, 4096], undefined]);
    expect(await limitsSent('Too long (9 in the messages, N in the completion)', 4000)).toEqual([
      [8192, 4096, 2048],
      undefined,
    ]);
  });

  it("fails the call if the limit is the caller's, or not the cause", async () => {
    expect(await limitsSent('max_tokens is too large: N', 4096, 5000)).toEqual([[5000], 'MODEL_CALL_FAILED']);
    expect(await limitsSent('The tool is invalid', 0)).toEqual([[8192], 'MODEL_CALL_FAILED']);
    expect(await limitsSent('max_tokens is unknown', 0)).toEqual([
      [8192, 4096, 2048, 1024, 512, 256],
      'MODEL_CALL_FAILED',
    ]);
  });
});
