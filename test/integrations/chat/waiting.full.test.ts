// Turns that wait for a person or for a deployment.

import { stepCountIs, streamText, type ToolSet, tool } from 'ai';
import { workflow } from 'muster';
import { chat } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { withChat } from './manual.js';
import { openTab, stored } from './tab.js';

const inputSchema = z.object({});

/** 'ask' calls a tool that needs approval, and 'delegate' a loop inside a tool that does so. */
function desk(effects: string[], firstStep = 'greet') {
  const model = scriptedModel(({ text: name, tools, toolResults }) =>
    tools.includes(name) && toolResults.length === 0 ? { toolCalls: [{ name, input: {} }] } : 'Done',
  );
  const ask = tool({ inputSchema, needsApproval: true, execute: () => effects.push('paid') });
  return chat(
    'desk',
    async ({ ai, flow, messages }) => {
      await flow.step(firstStep, () => null);
      const loop = (prompt: string, tools: ToolSet) =>
        streamText({ model: ai.model(model), tools: ai.tools(tools), prompt, stopWhen: stepCountIs(3) });
      const delegate = tool({ inputSchema, execute: () => loop('ask', { ask }).text });
      return loop(Object(messages.at(-1)!.parts[0]).text, { ask, delegate });
    },
    { timeoutMs: 60_000, retry: { max_attempts: 1 } },
  );
}

it('says that a held turn is delayed, and shows the approval that was given', async () => {
  const effects: string[] = [];
  await withChat([desk(effects)], async ({ world, handler, page, until, deploy }) => {
    const dataOf = (name: string, { messages }: Pick<typeof page.chat, 'messages'> = page.chat) =>
      Object(messages.at(-1)!.parts.find(({ type }) => type === `data-${name}`)).data;
    const answered = page.say('ask');
    await until(() => page.approvals().length > 0);
    await deploy([desk(effects, 'renamed')]);
    await world.until(page.transport.approve(page.approvals()[0]!));
    await until(() => dataOf('delay')?.isDelayed);
    for (const shown of [page.chat, await world.until(stored(handler))])
      expect([dataOf('delay', shown).message, dataOf('approval', shown).state]).toEqual([
        'The answer is delayed. It continues automatically.',
        'approved',
      ]);
    await deploy([desk(effects)]);
    await world.until(answered);
    expect([dataOf('delay').isDelayed, effects]).toEqual([false, ['paid']]);
    expect(dataOf('delay', await world.until(stored(handler)))).toBeUndefined();
  });
});

it("uses no slot, timeout or shutdown for an inline sub-agent's approval", async () => {
  const effects: string[] = [];
  await withChat([desk(effects)], async ({ world, handler, page, until, deploy }) => {
    void page.say('delegate');
    const { task } = await world.approval();
    const other = openTab(handler, { id: 'other', follows: false });
    await world.until(other.say('hello'));
    expect(other.lines()).toEqual(['hello', 'Done']);
    await world.advance(600_000);
    const { clock } = world.client.instance.ports;
    const before = clock.now();
    await deploy([desk(effects)]);
    // On virtual time: the agent has not waited for its grace period.
    expect(clock.now() - before).toBeLessThan(5000);
    await world.advance(600_000);
    const reloaded = openTab(handler, { follows: false });
    void reloaded.chat.resumeStream();
    await until(() => reloaded.approvals().length > 0);
    await world.until(reloaded.transport.approve(reloaded.approvals()[0]!));
    expect([await world.until(world.client.result(task)), effects]).toEqual(['Done', ['paid']]);
  });
});

// A list is read by the times of its entries, so it would miss one that moves.
it('keeps an approval at its place in the list while its task is being suspended', async () => {
  await withChat([workflow('ask', (_, flow) => flow.approval('pay'))], async ({ world }) => {
    const { client } = world;
    const { id } = await world.until(client.submit('ask', {}));
    const lists = new Map<unknown, unknown>();
    for (let n = 0; n < 10; n++) {
      await world.advance(200);
      lists.set((await client.task(id))?.status, await client.approvals());
    }
    expect(lists.get('running')).toHaveLength(1);
    expect(lists.get('suspended')).toEqual(lists.get('running'));
  });
});
