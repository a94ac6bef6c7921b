// Which recorded step a call receives when the code runs again: concurrent, nested and changed conversations.
import { generateText, stepCountIs, streamText } from 'ai';
import * as fc from 'fast-check';
import { type Context, capability, type Flow, workflow } from 'muster';
import { type Durable, durable, type ModelOptions } from 'muster/ai';
import {
  delay,
  HOUR,
  offer,
  outcome,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { caseCount } from '../../support/seeds.js';
import { type Asked, interrupt, type Reply, scripted, toolOf } from './scripted.js';

useManualWorld();

const stopWhen = stepCountIs(10);
const stepNames = async (id: string) => (await world.until(world.client.workflows.steps(id))).map(({ name }) => name);
const approve = (id: string) => world.until(world.client.approve(id));

type Code = (ai: Durable, context: Context) => Promise<never>;
const HOSTS = {
  workflow: (name: string, code: Code) => workflow(name, (_, flow) => code(durable(flow), flow.context)),
  handler: (name: string, code: Code) => capability(name).handle((_, context) => code(durable(context), context)),
};

/** Looks up two things in each of two rounds, and then answers with everything that it has seen. */
const research = ({ question, results }: Asked): Reply =>
  results.length < 4 ? [1, 2].map((n) => ['look', { for: results.length + n }]) : `${question} -> ${results.join(' ')}`;

/** Two loops make equal calls, and the second reaches its tools first. */
const OVERTAKING = [
  { delays: [0, 700, 0, 0], interruptions: [1, 13] },
  { delays: [0, 0, 40, 700], interruptions: [9] },
].map((plan) => [{ ...plan, host: 'workflow', loops: Array(2).fill({ question: 'a', streams: false }) }]) as never;

it('gives every call its own result and repeats none, in any order of concurrent loops and interruptions', async () => {
  let runs = 0;
  const plan = fc.record({
    host: fc.constantFrom('workflow' as const, 'handler' as const),
    loops: fc.array(fc.record({ question: fc.constantFrom('a', 'b', 'c'), streams: fc.boolean() }), {
      minLength: 1,
      maxLength: 3,
    }),
    // Used in turn, also by code outside steps, so that each attempt makes its calls in another order.
    delays: fc.array(fc.constantFrom(0, 3, 40, 700), { minLength: 1, maxLength: 11 }),
    interruptions: fc.uniqueArray(fc.integer({ min: 1, max: 25 }), { maxLength: 4 }),
  });
  await fc.assert(
    fc.property(plan, async ({ host, loops, delays, interruptions }) => {
      let [turn, begun] = [0, 0];
      const pause = async () => {
        const ms = delays[turn++ % delays.length]!;
        if (ms > 0) await delay(ms);
      };
      const finished: string[] = [];
      const code = async (ai: Durable, context: Context) => {
        const work = async (what: string): Promise<void> => {
          await pause();
          // Lets the results of the other calls be stored.
          if (interruptions.includes(++begun)) await delay(1).then(() => interrupt(context));
          context.signal.throwIfAborted();
          finished.push(what);
        };
        const answers = scripted((asked) => work('model').then(() => research(asked)));
        const needsKey = (question: string) =>
          host === 'handler' || loops.filter((each) => each.question === question).length > 1;
        // All conversations make calls with the same ids and inputs.
        const look = toolOf(async (input, options) => {
          await work('tool');
          return `found ${Object(options).messages[0].content}:${input.for}`;
        });
        const tools = ai.tools({ look });
        const loop = async ({ question, streams }: (typeof loops)[number], i: number) => {
          await pause();
          const settings = {
            model: ai.model(answers, { key: needsKey(question) ? `loop ${i}` : undefined }),
            tools,
            stopWhen,
            prompt: question,
            onStepFinish: pause,
            experimental_onToolCallStart: pause,
          };
          return streams ? streamText(settings).text : (await generateText(settings)).text;
        };
        return (await Promise.all(loops.map(loop))) as never;
      };
      const name = `loops-${++runs}`;
      await offer(HOSTS[host](name, code));
      const expected = loops.map(
        ({ question: q }) => `${q} -> ${[1, 2, 3, 4].map((n) => `found ${q}:${n}`).join(' ')}`,
      );
      expect(await result(await start(name))).toEqual(expected);
      expect(finished.filter((what) => what === 'model')).toHaveLength(3 * loops.length);
      expect(finished.filter((what) => what === 'tool')).toHaveLength(4 * loops.length);
      await stopAgents();
    }),
    { numRuns: caseCount(25), examples: OVERTAKING, endOnFailure: true },
  );
});

it('keeps the answers to identical prompts in their order when the first is interrupted', async () => {
  await offer(
    workflow('sample', async (_, flow) => {
      const sample = async (n: number) => {
        const slowIfFirst = async () => {
          if (n === 1 && flow.context.attempt === 1) await delay(100).then(() => interrupt(flow.context));
          flow.context.signal.throwIfAborted();
          return `sample ${n}`;
        };
        return (await generateText({ model: durable(flow).model(scripted(slowIfFirst)), prompt: 'same' })).text;
      };
      return Promise.all([1, 2].map(sample));
    }),
  );
  expect(await result(await start('sample'))).toEqual(['sample 1', 'sample 2']);
});

it('names steps by conversation, round and tool call, and records only the new messages', async () => {
  const model = scripted(research);
  await offer(
    workflow('ask', async (_, flow) => {
      const tools = durable(flow).tools({ look: toolOf(() => 'found') });
      await generateText({ model: durable(flow).model(model), tools, stopWhen, system: 'Be brief', prompt: 'why' });
      await generateText({ model: durable(flow).model(model), prompt: 'and then' });
      await generateText({ model: durable(flow).model(model, { name: 'judge' }), prompt: 'is it right' });
    }),
  );
  const id = await start('ask');
  expect(await stepNames(id)).toEqual([
    'model 1',
    'tool look 1/1',
    'tool look 1/2',
    'model 1.2',
    'tool look 1.2/1',
    'tool look 1.2/2',
    'model 1.3',
    'model 2',
    'model judge 1',
  ]);
  const steps = await world.until(world.client.workflows.steps(id));
  expect(steps[0]!.output).toMatchObject({
    model: 'gpt-4o',
    messages: [
      { role: 'system', text: 'Be brief' },
      { role: 'user', text: 'why' },
    ],
    answer: { usage: { inputTokens: { total: 10 } } },
  });
  expect(steps[1]!.output).toEqual({ tool: 'look', input: { for: 1 }, output: 'found', told: null });
  expect(JSON.stringify(Object(steps[6]!.output).messages)).not.toContain('Be brief');
});

describe.each(['workflow', 'handler'] as const)('in a %s', (host) => {
  it('resumes a loop that runs inside a tool, and numbers the calls after it as before', async () => {
    const model = scripted(({ question, results }) => {
      if (question === 'outer') return results.length === 0 ? [['delegate', {}]] : `outer(${results})`;
      if (question === 'inner') return results.length === 0 ? [['look', {}]] : `inner(${results})`;
      return question;
    });
    let looks = 0;
    const code = async (ai: Durable, context: Context) => {
      const ask = async (prompt: string, tools = {}) => {
        const key = host === 'handler' && prompt === 'outer' ? prompt : undefined;
        return (await generateText({ model: ai.model(model, { key }), tools: ai.tools(tools), stopWhen, prompt })).text;
      };
      const look = toolOf(
        () => (++looks === 1 ? interrupt(context) : undefined) ?? context.signal.throwIfAborted() ?? 'x',
      );
      const first = await ask('outer', { delegate: toolOf(() => ask('inner', { look })) });
      const second = await ask('after');
      await context.sleep('replay', HOUR);
      return [first, second] as never;
    };
    await offer(HOSTS[host]('nest', code));
    expect(await result(await start('nest'))).toEqual(['outer(inner(x))', 'after']);
    expect(model.calls.map(({ question }) => question)).toEqual(['outer', 'inner', 'inner', 'outer', 'after']);
  });

  describe('after the prompt has changed', () => {
    async function changed(prompts: (attempt: number) => { system?: string; prompt: string }, options?: ModelOptions) {
      const model = scripted(({ results }) => (results.length === 0 ? [['pay', {}]] : 'paid'));
      const code = async (ai: Durable, { attempt }: Context) => {
        const tools = ai.tools({ pay: toolOf(() => 'ok') }, { approve: ['pay'] });
        return (await generateText({ model: ai.model(model, options), tools, stopWhen, ...prompts(attempt) }))
          .text as never;
      };
      await offer(HOSTS[host]('pay', code));
      const id = await start('pay');
      await approve(id);
      return { ...(await outcome(id)), calls: model.calls.length };
    }

    it('continues with new instructions if it has a key', async () => {
      const ended = await changed((n) => ({ system: `Day ${n}`, prompt: 'pay' }), { key: 'pay' });
      expect(ended).toMatchObject({ output: 'paid', calls: 2 });
    });

    it('is deferred on other messages, without calling the model, until the code is restored', async () => {
      const ended = await changed((n) => ({ prompt: n > 1 && n < 9 ? `pay ${n}` : 'pay' }));
      expect(ended).toMatchObject({ output: 'paid', calls: 2 });
    });
  });
});

it('makes a new call when the retry of a plain handler asks something else', async () => {
  const model = scripted(({ question }) => `about ${question}`);
  const code = async (ai: Durable, { attempt }: Context) => {
    const { text } = await generateText({ model: ai.model(model), prompt: `item ${Math.min(attempt, 2)}` });
    if (attempt < 3) throw new Error('later');
    return text as never;
  };
  await offer(HOSTS.handler('items', code));
  expect(await result(await start('items'))).toBe('about item 2');
  expect(model.calls).toHaveLength(2);
});

it('does not count the calls inside a step that a replay skips', async () => {
  const model = scripted(({ question }) => `about ${question}`);
  const ask = async (flow: Flow, prompt: string) =>
    (await generateText({ model: durable(flow).model(model), prompt })).text;
  await offer(
    workflow('skip', async (_, flow) => {
      const inner = await flow.step('inner', () => ask(flow, 'a'));
      await flow.sleep('replay', HOUR);
      return [inner, await ask(flow, 'b')];
    }),
  );
  expect(await result(await start('skip'))).toEqual(['about a', 'about b']);
});

it('keeps the calls of a handler apart from those of the handler that handed the task off', async () => {
  const model = scripted(({ question }) => [['look', { question }]]);
  const ask = async (context: Context, prompt: string) => {
    const ai = durable(context);
    const tools = ai.tools({ look: toolOf(({ question }) => question) });
    return (await generateText({ model: ai.model(model), tools, prompt })).toolResults[0]!.output as string;
  };
  const triage = capability('triage').handle(async (_, context) => {
    await context.handOff('expert', { reason: await ask(context, 'who') });
    return null;
  });
  await offer(
    triage,
    capability('expert').handle((_, context) => ask(context, 'how')),
  );
  expect(await result(await start('triage'))).toBe('how');
});

it('finds the undo of a step that follows a tool loop', async () => {
  const model = scripted(research);
  const undone: unknown[] = [];
  await offer(
    workflow('book', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools({ look: toolOf(() => 'x') });
      const { text } = await generateText({ model: ai.model(model), tools, stopWhen, prompt: 'where' });
      await flow.step(`book ${text}`, () => text, { undo: (booked) => undone.push(booked) });
      await flow.event('never');
    }),
  );
  const id = await start('book');
  await world.until(world.client.cancel(id));
  await world.advance(HOUR);
  expect(undone).toEqual(['where -> x x x x']);
  expect(model.calls).toHaveLength(3);
});
