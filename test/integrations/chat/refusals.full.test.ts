// Invariant: a chat recovers from a model's refusals. The model gets each turn whole or not at all, and the user keeps all.

import { convertToModelMessages, stepCountIs, streamText, tool } from 'ai';
import * as fc from 'fast-check';
import { chat } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { httpError } from './agency.js';
import { withChat } from './manual.js';
import { linesOf, stored } from './tab.js';

const MAX_CHARACTERS = 1000;

it('shrinks the window of a conversation that is too long, and tells the user and the agent', async () => {
  const lengths = fc.array(fc.integer({ min: 150, max: 400 }), { minLength: 8, maxLength: 12 });
  const property = fc.property(lengths, async (sizes) => {
    let sent: string[] = [];
    let wasTruncated = false;
    const model = scriptedModel(({ prompt }) => {
      sent = prompt.map(({ content }) => Object(content[0]).text);
      return sent.join('').length > MAX_CHARACTERS ? httpError(400, 'prompt is too long') : 'ok';
    });
    const desk = chat('desk', async ({ ai, messages, isTruncated }) => {
      wasTruncated = isTruncated;
      return streamText({
        model: ai.model(model),
        messages: await convertToModelMessages(messages),
        onError: () => undefined,
      });
    });
    await withChat([desk], async ({ world, handler, page }) => {
      const whole: string[] = [];
      const notices: string[] = [];
      for (const [n, size] of sizes.entries()) {
        whole.push(`${n}`.padEnd(size, '.'));
        await world.until(page.say(whole.at(-1)!));
        if (page.chat.error !== undefined) {
          notices.push(page.chat.error.message);
          await world.until(page.chat.regenerate());
        }
        expect([page.chat.error, wasTruncated]).toEqual([undefined, notices.length > 0]);
        expect([sent, sent.length % 2]).toEqual([whole.slice(-sent.length), 1]);
        whole.push('ok');
      }
      expect(notices[0]).toMatch(/Earlier .* messages may be left out/);
      expect(linesOf((await world.until(stored(handler))).messages)).toEqual(whole);
    });
  });
  await fc.assert(property, { numRuns: 3, endOnFailure: true });
});

/** The model refuses any request with BAD. A message may name the part of a tool call that has that word. */
function filtered() {
  const model = scriptedModel(({ prompt, text, toolResults }) => {
    if (JSON.stringify(prompt).includes('BAD')) return httpError(400, 'blocked by the content filter');
    if (toolResults.length > 0 || !['result', 'error', 'input'].includes(text)) return 'ok';
    return { toolCalls: [{ name: 'read', input: { text: text === 'input' ? 'BAD' : text } }] };
  });
  const read = tool({
    inputSchema: z.object({ text: z.string() }),
    execute: ({ text }) => (text === 'error' ? Promise.reject(new Error('BAD')) : 'BAD'),
  });
  const desk = chat(
    'desk',
    async ({ ai, messages }) =>
      streamText({
        model: ai.model(model),
        tools: ai.tools({ read }),
        messages: await convertToModelMessages(messages),
        stopWhen: stepCountIs(2),
        onError: () => undefined,
      }),
    { breaker: false },
  );
  return { desk, model };
}

it('omits only what was refused, however often the user tries it', async () => {
  const episodes = fc.array(fc.tuple(fc.constantFrom('BAD', 'result', 'error'), fc.nat(3)), {
    minLength: 2,
    maxLength: 3,
  });
  const property = fc.property(episodes, async (plan) => {
    const { desk, model } = filtered();
    await withChat([desk], async ({ world, page }) => {
      await world.until(page.say('booking'));
      for (const [text, retries] of plan) {
        await world.until(page.say(text));
        for (let n = 0; n < retries; n++) await world.until(page.chat.regenerate());
        await world.until(page.say('sorry'));
        expect(page.chat.error).toBeUndefined();
        expect(JSON.stringify(model.requests.at(-1)!.prompt)).toContain('booking');
      }
    });
  });
  await fc.assert(property, {
    numRuns: 4,
    endOnFailure: true,
    examples: [
      [
        [
          ['BAD', 3],
          ['error', 0],
          ['BAD', 1],
        ],
      ],
    ],
  });
});

it('tries a history that the model refuses less and less often', async () => {
  await withChat([filtered().desk], async ({ world, page }) => {
    let outcomes = '';
    for (const text of ['input', ...'abcdefghijk']) {
      await world.until(page.say(text));
      outcomes += page.chat.error === undefined ? '.' : 'x';
    }
    expect(outcomes).toBe('xx.x.x....x.');
  });
});
