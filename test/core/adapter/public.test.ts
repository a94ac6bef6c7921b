// `muster/adapter` keeps the promises of its page in a workflow and in a plain handler, under a framework that swallows errors.
import { agent, type Context, capability, type Flow, type Offer, workflow } from 'muster';
import { type Adapter, adapterOf } from 'muster/adapter';
import { durable } from 'muster/ai';
import { ManualWorld } from 'muster/testing';

type Code = (adapter: Adapter, target: Flow | Context) => Promise<unknown>;
const PLACES: Record<string, (code: Code) => Offer> = {
  workflow: (code) => workflow('job', (_, flow) => code(adapterOf(flow), flow)),
  handler: (code) => capability('job').handle((_, context) => code(adapterOf(context), context)),
};

let world: ManualWorld;
let stop: () => Promise<unknown>;
let runs: string[];
beforeEach(async () => {
  world = await ManualWorld.open();
  runs = [];
});
afterEach(async () => {
  await world.until(stop());
  await world.close();
});

const note = (name: string) => (): string => {
  runs.push(name);
  return name;
};
const delay = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve));
const resultOf = (task: string) => world.until(world.client.result(task));
const outcomeOf = (task: string) => world.until(world.client.outcome(task));

async function start(offer: Offer): Promise<void> {
  const double = capability('double').handle((input) => 2 * Number(input));
  const running = await agent('ann', [offer, double]).start(world.client);
  stop = () => running.stop();
}

describe.each(Object.keys(PLACES))('in a %s', (place) => {
  async function submit(code: Code, options: object = {}): Promise<string> {
    await start(PLACES[place]!(code));
    return (await world.client.submit('job', {}, { retry: { max_attempts: 1 }, ...options })).id;
  }

  it('runs each step once across waits whose errors the framework swallows', async () => {
    const task = await submit(async ({ step, decision, sleep, subtask }) => {
      await step('a', note('a'));
      const approved = await decision('ask', { question: 'Go?' }).then(({ approved }) => approved, String);
      await step('b', note(`b ${approved}`)).catch(String);
      await sleep('nap', 3_600_000).catch(String);
      return subtask('twice', 'double', 21).catch(String);
    });
    const approval = await world.approval(task);
    await world.advance(60_000);
    await approval.approve();
    expect(await resultOf(task)).toBe(42);
    expect(runs).toEqual(['a', 'b true']);
  });

  it('replays a failure that the code has acted on, and repeats one that has failed the attempt', async () => {
    const failing = (name: string) => () => {
      if (runs.push(name) < 3) throw new Error(`${name} failed`);
    };
    const task = await submit(
      async ({ step, abort }) => {
        const told = await step('tool', failing('tool')).catch((error) => error.message);
        await step('model', failing('model')).catch(abort).catch(String);
        return told;
      },
      { retry: { max_attempts: 2 } },
    );
    expect(await resultOf(task)).toBe('tool failed');
    expect(runs).toEqual(['tool', 'model', 'model']);
  });

  it('keeps the key, the nested steps and only the last chunks of a step that is retried', async () => {
    const keys: string[] = [];
    const task = await submit(({ step, emit }) =>
      step(
        'outer',
        async (key) => {
          await step('inner', note('inner'));
          await emit(`try ${keys.push(key)}`);
          if (keys.length === 1) throw new Error('once');
        },
        { retry: { max_attempts: 2 } },
      ),
    );
    await resultOf(task);
    expect([keys[1], runs]).toEqual([keys[0], ['inner']]);
    const read = async (): Promise<string> => {
      const items: unknown[] = [];
      for await (const item of world.client.stream(task)) items.push(item);
      return JSON.stringify(items);
    };
    expect((await world.until(read())).match(/try \d/g)).toEqual(['try 2']);
  });

  it('fails the task on a spent budget, although the framework catches the error', async () => {
    const task = await submit(
      async ({ step, reserve }) => {
        for (const key of ['first', 'second'])
          await step(key, async () => (await reserve({ tokens: 80 })).settle({ tokens: 70 })).catch(String);
        return 'swallowed';
      },
      { budget: { tokens: 100 } },
    );
    await expect(resultOf(task)).rejects.toThrow(/budget/i);
    expect((await world.client.budgets.get(task))?.spent).toEqual({ tokens: 70 });
  });

  it('does not suspend the task during a hold', async () => {
    const task = await submit(async ({ context, hold, sleep }) => {
      runs.push(`attempt ${context.attempt}`);
      await Promise.all([sleep('nap', 20_000), hold(() => delay(30_000))]);
    });
    await resultOf(task);
    expect(runs).toEqual(['attempt 1']);
  });

  it.each([['twice'], ['#own'], ['x'.repeat(91)]])(
    'fails the task on the key %s, which the framework cannot swallow',
    async (key) => {
      const task = await submit(async ({ step }) => {
        await step('twice', note('first'));
        return step(key, note('second')).catch((error) => error.code);
      });
      expect([(await outcomeOf(task)).error?.code, runs]).toEqual(['INVALID_INPUT', ['first']]);
    },
  );

  it('fails the task on an invalid retry policy', async () => {
    const task = await submit(({ step }) => step('a', note('a'), { retry: { max_attempts: -1 } }).catch(String));
    expect([(await outcomeOf(task)).error?.code, runs]).toEqual(['INVALID_INPUT', []]);
  });

  it('fails the task on a result that cannot be recorded, so that the model does not repeat the effect', async () => {
    const task = await submit(async ({ step }) => {
      const circular: Record<string, unknown> = {};
      circular.self = circular;
      for (const key of ['refund 1', 'refund 2']) await step(key, () => note(key)() && circular).catch(String);
    });
    expect([(await outcomeOf(task)).error?.code, runs]).toEqual(['RESULT_NOT_JSON', ['refund 1']]);
  });

  it('shares a task with muster/ai', async () => {
    const task = await submit(async ({ step }, target) => {
      const { tool } = durable(target).tools({ tool: { execute: note('tool') } });
      await step('own', note('own'));
      return (tool.execute as (input: unknown, options: object) => unknown)({}, { toolCallId: 'a', messages: [] });
    });
    expect([await resultOf(task), runs]).toEqual(['tool', ['own', 'tool']]);
  });
});

it('runs steps and reserves in a request, which cannot wait for a person', async () => {
  await start(
    PLACES.handler!(async ({ step, reserve, emit, decision }) => {
      await step('call', async () => {
        await (await reserve({ tokens: 5 })).settle();
        await emit(note('call')());
      });
      return decision('ask').catch((error) => error.code);
    }),
  );
  expect([await world.until(world.client.request('ann', 'job')), runs]).toEqual(['NOT_SUPPORTED', ['call']]);
});
