// Invariant: a chat recovers from a model's refusals. The model gets each turn whole or not at all, and the user keeps all.
import { convertToModelMessages, streamText } from 'ai';
import fc from 'fast-check';
import { chat } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { httpError } from './agency.js';
import { withChat } from './manual.js';
import { linesOf, stored } from './tab.js';

const MAX_CHARACTERS = 1000;

it('shrinks the window of a conversation that is too long, and tells the user and the agent', async () => {
  const lengths = fc.array(fc.integer({ min: 150, max: 400 }), { minLength: 8, maxLength: 12 });
  const property = fc.asyncProperty(lengths, async (sizes) => {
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
    await withChat([desk], '0.3', async ({ world, handler, page }) => {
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
      expect(notices[0]).toMatch(/earlier/);
      expect(linesOf((await world.until(stored(handler))).messages)).toEqual(whole);
    });
  });
  await fc.assert(property, { numRuns: 3, endOnFailure: true });
});
