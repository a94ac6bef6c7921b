// Invariant: wherever in the tree of a message an effect has happened, a regenerated answer does not repeat it.
import { generateText, stepCountIs, streamText, type ToolSet, tool } from 'ai';
import * as fc from 'fast-check';
import { capability, type Flow, workflow } from 'muster';
import { durable } from 'muster/ai';
import { chat } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { withChat } from './manual.js';

const LINKS = ['agent', 'inline', 'task'] as const;
const EFFECTS = ['step', 'slow step', 'handler'] as const;
const input = z.object({ path: z.array(z.string()) });
type Input = z.infer<typeof input>;

/** Each answer follows the next of these paths to one effect. `isStopped`: the first then waits to be stopped. */
async function effectsOf(paths: string[][], isStopped: boolean, tries = 1): Promise<number> {
  let effects = 0;
  let answers = 0;
  const act = (): number => ++effects;
  const linger = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    if (isStopped && answers === 0) await new Promise((_, reject) => signal.addEventListener('abort', reject));
  };
  const agent = capability('agent', { input });
  const handler = capability('handler', { input });

  function loop(flow: Flow, [name, ...path]: string[]) {
    const ai = durable(flow);
    const model = scriptedModel(async ({ prompt }) => {
      const round = prompt.filter(({ role }) => role === 'tool').length;
      if (name !== undefined && round < (answers === 0 ? 1 : tries)) return { toolCalls: [{ name, input: { path } }] };
      await linger(flow.context);
      return 'Done';
    });
    const book = tool({ inputSchema: input, execute: act });
    const inline = tool({ inputSchema: input, execute: (rest): Promise<string> => delegate(rest, flow) });
    const tools: ToolSet = ai.tools({ book, inline }, { capabilities: [agent, handler] });
    return { model: ai.model(model), tools, prompt: flow.id, stopWhen: stepCountIs(4), onError: () => undefined };
  }

  /** Resolves to what is left for a model. */
  async function runCode(flow: Flow, path: string[]): Promise<string[]> {
    if (path[0] === 'task') await flow.task('work', agent, { path: path.slice(1) });
    else if (path[0] === 'step') await flow.step('work', act);
    else if (path[0] === 'slow step') await flow.step('work', async () => act() && linger(flow.context));
    else return path;
    return [];
  }

  const delegate = async ({ path }: Input, flow: Flow): Promise<string> =>
    (await generateText(loop(flow, await runCode(flow, path)))).text;
  const offers = [
    chat('desk', async ({ flow }) => streamText(loop(flow, await runCode(flow, paths[answers]!)))),
    workflow(agent, delegate),
    handler.handle((_, context) => context.once('act', act).then(() => linger(context))),
  ];
  await withChat(offers, async ({ world, page, until }) => {
    const answered = page.say('hi');
    await until(() => effects > 0);
    await world.advance(500);
    if (isStopped) await world.until(page.transport.stop());
    await world.until(answered);
    while (++answers < paths.length) {
      await world.until(page.chat.regenerate());
      expect(JSON.stringify(page.chat.messages)).toMatch(/Done|Write a new message/);
    }
  });
  return effects;
}

const links = fc.array(fc.constantFrom(...LINKS), { maxLength: 2 });

it('does not repeat a tool that the next answer reaches on another path', async () => {
  const path = links.map((each) => [...each, 'book']);
  const property = fc.property(path, path, fc.boolean(), async (first, second, isStopped) => {
    expect(await effectsOf([first, second, first], isStopped)).toBe(1);
  });
  await fc.assert(property, {
    numRuns: 4,
    examples: [
      [['agent', 'book'], ['book'], false],
      [['inline', 'task', 'book'], ['book'], false],
    ],
  });
});

it('does not repeat the steps of a stopped sub-agent, even if the model insists', async () => {
  const property = fc.property(links, fc.constantFrom(...EFFECTS), async (outer, effect) => {
    const path = [...outer, effect === 'slow step' || outer.length === 0 ? ['agent'] : [], effect].flat();
    expect(await effectsOf([path, path, path], true, 2)).toBe(1);
  });
  await fc.assert(property, {
    numRuns: 4,
    examples: [
      [['agent'], 'step'],
      [['task'], 'step'],
      [[], 'slow step'],
      [[], 'handler'],
    ],
  });
});
