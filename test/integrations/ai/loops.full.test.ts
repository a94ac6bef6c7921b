// Loops of `muster/ai` that are aborted, nested, concurrent, or whose errors are ignored.
import { generateText, stepCountIs, streamText, type ToolSet } from 'ai';
import { agent, type Context, capability, type Flow, RateLimitedError, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import {
  delay,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { interrupt, scripted, toolOf } from './scripted.js';

useManualWorld();

const stopWhen = stepCountIs(10);
type Code = (ai: Durable, context: Context) => Promise<unknown>;
const HOSTS = {
  workflow: (code: Code) => workflow('act', (_, flow) => code(durable(flow), flow.context)),
  handler: (code: Code) => capability('act').handle((_, context) => code(durable(context), context)),
};

/** Calls the tools that the question names, and then repeats their results. */
const obedient = () =>
  scripted(({ question, results }) =>
    results.length === 0 ? question.split(' ').map((name) => [name, {}] as const) : results.join(),
  );

async function ask(ai: Durable, prompt: string, tools: ToolSet, approve: string[] = [], model = obedient()) {
  return (await generateText({ model: ai.model(model), tools: ai.tools(tools, { approve }), stopWhen, prompt })).text;
}

describe.each(['workflow', 'handler'] as const)('in a %s', (host) => {
  const run = (code: Code, options = {}) => offer(HOSTS[host](code)).then(() => start('act', {}, options));

  describe.each(['generateText', 'streamText'])('with %s', (how) => {
    /** The caller's timeout expires while the tools run, or the model. */
    function timedOut(ai: Durable, model: ReturnType<typeof scripted>, timeout = new AbortController()) {
      const slow = (ms: number) =>
        toolOf(async () => {
          await delay(ms);
          timeout.abort(new DOMException('late', 'TimeoutError'));
          return ms;
        });
      const tools = ai.tools({ a: slow(100), b: slow(200) });
      const key = host === 'handler' ? 'slow' : undefined;
      const settings = { model: ai.model(model, { key }), tools, stopWhen, prompt: 'a b', abortSignal: timeout.signal };
      return how === 'streamText' ? streamText(settings).text : generateText(settings).then(({ text }) => text);
    }

    it('does not continue in a replay a loop that was aborted during its tools', async () => {
      const model = obedient();
      const code: Code = async (ai, context) => {
        const text = await timedOut(ai, model).then(undefined, (error) => error.message);
        await context.sleep('replay', HOUR);
        return text;
      };
      expect(await result(await run(code))).toBe('late');
      expect(model.calls).toHaveLength(1);
    });

    it('continues the loop in the retry if the abort is not caught', async () => {
      const model = obedient();
      expect(await result(await run(async (ai) => timedOut(ai, model)))).toBe('100,200');
      expect(model.calls).toHaveLength(2);
    });

    it('calls the model again in the retry after a timeout of the call', async () => {
      const code: Code = async (ai, { attempt }) => {
        const timeout = new AbortController();
        const model = scripted(() => {
          if (attempt === 1) timeout.abort(new DOMException('late', 'TimeoutError'));
          timeout.signal.throwIfAborted();
          return 'in time';
        });
        return timedOut(ai, model, timeout);
      };
      expect(await result(await run(code))).toBe('in time');
    });
  });

  it('does not complete after consumeStream() has ignored a spent budget', async () => {
    const code: Code = async (ai) => {
      await streamText({ model: ai.model(obedient()), prompt: 'a', maxOutputTokens: 1000 }).consumeStream();
      return 'done';
    };
    const ended = await outcome(await run(code, { budget: { tokens: 5 } }));
    expect(ended).toMatchObject({ status: 'dead', error: { code: 'BUDGET_SPENT' } });
  });

  describe('after a streamed call has failed', () => {
    /** The second call of the model fails. */
    function failing() {
      const onError = jest.fn();
      const model = scripted(({ results }) => {
        if (results.length === 0) return [['a', {}]];
        return model.calls.length === 2 ? Promise.reject(final('no')) : 'fine';
      });
      const stream = (ai: Durable, options = {}) => {
        const tools = ai.tools({ a: toolOf(() => 1) });
        return streamText({ model: ai.model(model, options), tools, stopWhen, prompt: 'a', onError });
      };
      return { model, onError, stream };
    }

    it.each(['text', 'consumeStream()'])(
      'fails if it awaits %s, and a replay makes only that call again',
      async (what) => {
        const { model, onError, stream } = failing();
        const id = await run(async (ai) => (what === 'text' ? stream(ai).text : stream(ai).consumeStream()));
        const error = { code: 'MODEL_CALL_FAILED' };
        expect(await outcome(id)).toMatchObject({ status: 'dead', error });
        expect(onError.mock.calls).toMatchObject([[{ error }]]);
        await replay(id);
        await result(id);
        expect(model.calls).toHaveLength(3);
      },
    );

    it('completes if the code continues with another step', async () => {
      const code: Code = async (ai) =>
        failing()
          .stream(ai)
          .text.then(undefined, () => ask(ai, 'b', { b: toolOf(() => 2) }));
      expect(await result(await run(code))).toBe('2');
    });

    it('completes if the answer is optional', async () => {
      const code: Code = async (ai) =>
        failing()
          .stream(ai, { optional: true })
          .text.then(undefined, () => 'sorry');
      expect(await result(await run(code))).toBe('sorry');
    });
  });

  it('takes its model and its tools from different calls of durable()', async () => {
    const code: Code = async (_, context) => {
      const [model, tools] = [durable(context).model(obedient()), durable(context).tools({ a: toolOf(() => 'ran') })];
      return (await generateText({ model, tools, stopWhen, prompt: 'a' })).text;
    };
    expect(await result(await run(code))).toBe('ran');
  });

  it('charges a call once if its step continues long after the charge', async () => {
    const code: Code = async (ai, { attempt, client }) => {
      const { budgets } = client.instance.ports;
      const spend = budgets.spend.bind(budgets);
      if (attempt === 1)
        budgets.spend = (charge) => {
          budgets.spend = spend;
          return spend(charge).then(() => Promise.reject(new Error('The run ends here')));
        };
      const retry = { base_ms: 10 * HOUR, cap_ms: 10 * HOUR };
      await generateText({ model: ai.model(obedient(), { retry }), prompt: 'a' });
    };
    const id = await run(code);
    await result(id);
    expect((await world.until(world.client.budgets.get(id))).spent.tokens).toBe(15);
  });

  describe('a tool that hands the task off', () => {
    const expert = capability('expert').handle((_, context) =>
      ask(durable(context), 'a', { a: toolOf(() => 'expert') }),
    );

    it('ends the attempt once the other tools have finished', async () => {
      const slow = jest.fn();
      await offer(expert);
      const id = await run((ai, context) =>
        ask(ai, 'transfer slow', {
          transfer: toolOf(() => context.handOff(expert, { reason: 'money' })),
          slow: toolOf(() => delay(2000).then(slow)),
        }),
      );
      expect(await world.until(world.client.task(id))).toMatchObject({ status: 'completed' });
      expect([await result(id), slow.mock.calls.length]).toEqual(['expert', 1]);
    });

    it('tells the model when the task is handed back', async () => {
      const back = capability('back').handle((_, context) =>
        ask(durable(context), 'transfer', { transfer: toolOf(() => context.handOff('act', { reason: 'not mine' })) }),
      );
      await offer(back);
      const id = await run((ai, context) =>
        ask(ai, 'transfer', { transfer: toolOf(() => context.handOff(back, { reason: 'money' })) }),
      );
      expect(await result(id)).toMatch(/handed it back: not mine$/);
      expect(await world.until(world.client.handoffs.list(id))).toHaveLength(2);
    });

    it('does not delay the question of a budget that another tool has spent', async () => {
      await offer(expert);
      const code: Code = (ai, context) =>
        ask(ai, 'transfer delegate', {
          transfer: toolOf(() => context.handOff(expert, { reason: 'money', ask: true })),
          delegate: toolOf(async () => {
            await delay(100);
            await context.spend({ tokens: 100_000 });
            return ask(ai, 'a', {});
          }),
        });
      const id = await run(code, { budget: { tokens: 100_000 }, onBudgetSpent: 'ask' });
      expect(await world.until(world.client.task(id))).toMatchObject({ status: 'suspended' });
      expect(await world.until(world.client.budgets.get(id))).toMatchObject({ status: 'asking' });
      const before = await world.until(world.client.budgets.get(id));
      await world.until(world.client.budgets.raise(id, { tokens: 1_000_000 }));
      await world.advance(2000);
      expect((await world.until(world.client.budgets.get(id))).spent).not.toEqual(before.spent);
    });

    it('continues to wait for its response when another tool is rate-limited', async () => {
      await offer(expert);
      const id = await run((ai, context) => {
        const request = () => context.handOff(expert, { reason: 'money', ask: true, expiresMs: 60_000 });
        const transfer = toolOf(async () => (await request()).reason);
        const busy = () => (context.attempt === 1 ? Promise.reject(new RateLimitedError('busy')) : 'done');
        return ask(ai, 'transfer transfer limited', { transfer, limited: toolOf(() => delay(100).then(busy)) });
      });
      const ended = await world.until(world.client.result(id), HOUR);
      expect(ended).toBe('nobody answered in time,nobody answered in time,done');
    });

    it('receives the response to each of its requests', async () => {
      await offer(expert);
      const id = await run(async (ai, context) => {
        const request = () => context.handOff(expert, { reason: 'money', ask: true, expiresMs: 10_000 });
        const tools = { transfer: toolOf(async () => (await request()).reason) };
        const settings = { tools: ai.tools(tools), stopWhen, prompt: 'transfer' };
        const say = async (key: string) =>
          (await generateText({ ...settings, model: ai.model(obedient(), { key }) })).text;
        return [await say('first'), await say('again')];
      });
      expect(await world.until(world.client.task(id))).toMatchObject({ status: 'suspended' });
      expect(await result(id)).toEqual(['nobody answered in time', 'nobody answered in time']);
      expect(await world.until(world.client.handoffs.list(id))).toHaveLength(2);
    });
  });

  it("does not delay the question of a budget while a tool's inner loop waits for an approval", async () => {
    const code: Code = (ai, context) =>
      ask(ai, 'delegate spend', {
        delegate: toolOf(() => ask(ai, 'pay', { pay: toolOf(() => 'paid') }, ['pay'])),
        spend: toolOf(async () => {
          await delay(100);
          await context.spend({ tokens: 100_000 });
          return ask(ai, 'a', {});
        }),
      });
    const id = await run(code, { budget: { tokens: 100_000 }, onBudgetSpent: 'ask' });
    expect(await world.until(world.client.budgets.get(id))).toMatchObject({ status: 'asking' });
  });

  it('lends its slot while a loop inside a tool waits for an approval, and runs that tool once', async () => {
    const delegate = jest.fn((ai: Durable) => ask(ai, 'pay', { pay: toolOf(() => 'paid') }, ['pay']));
    const act = HOSTS[host]((ai) => ask(ai, 'delegate', { delegate: toolOf(() => delegate(ai)) }));
    const ping = capability('ping').handle(() => 'pong');
    const only = await agent('only', [act, ping], { concurrency: 1 }).start(world.client);
    const id = await start('act');
    expect(await world.until(world.client.task(await start('ping')))).toMatchObject({ status: 'completed' });
    await world.until(world.client.approve(id));
    expect(await result(id)).toBe('paid');
    expect(delegate).toHaveBeenCalledTimes(1);
    await world.until(only.stop());
  });

  it('defers the task when a tool of an inner loop is rate-limited, while another inner loop continues', async () => {
    const code: Code = (ai, { attempt }) => {
      const limited = toolOf(() => (attempt === 1 ? Promise.reject(new RateLimitedError('slow down')) : 'first'));
      const slow = toolOf(() => delay(100).then(() => 'second'));
      return ask(ai, 'a b', {
        a: toolOf(() => ask(ai, 'limited', { limited })),
        b: toolOf(() => ask(ai, 'slow', { slow })),
      });
    };
    expect(await result(await run(code))).toBe('first,second');
  });

  it.each(['waits', 'begins to wait', 'calls a model'])(
    'does not record the fallback of a tool that %s when another tool is rate-limited',
    async (what) => {
      const code: Code = (ai, context) => {
        const slow = scripted(() => delay(200).then(() => 'answer'));
        const work = async () => {
          if (what === 'calls a model') return ask(ai, 'a', {}, [], slow);
          if (what === 'begins to wait') await delay(200);
          return context.sleep('rest', 1000).then(() => 'answer');
        };
        const busy = () => (context.attempt === 1 ? Promise.reject(new RateLimitedError('busy')) : 'done');
        return ask(ai, 'careful limited', {
          careful: toolOf(() => work().catch(() => 'fallback')),
          limited: toolOf(() => delay(100).then(busy)),
        });
      };
      expect(await result(await run(code))).toBe('answer,done');
    },
  );

  it.each(['waits', 'calls a model'])('fails when its code throws while a tool %s', async (what) => {
    const code: Code = (ai, context) => {
      const inner = () => (what === 'waits' ? context.sleep('long', HOUR) : delay(200).then(() => ask(ai, 'a', {})));
      const failing = delay(100).then(() => Promise.reject(final('gave up')));
      return Promise.all([ask(ai, 'slow', { slow: toolOf(inner) }), failing]);
    };
    expect(await world.until(world.client.task(await run(code)))).toMatchObject({ status: 'dead' });
  });

  it.each([10, 200])('fails when its code throws while a loop in a tool retries a call that took %i ms', async (ms) => {
    const code: Code = (ai) => {
      const overloaded = scripted(() => delay(ms).then(() => Promise.reject(new Error('overloaded'))));
      const failing = delay(100).then(() => Promise.reject(final('gave up')));
      return Promise.all([ask(ai, 'slow', { slow: toolOf(() => ask(ai, 'a', {}, [], overloaded)) }), failing]);
    };
    expect(await world.until(world.client.task(await run(code)))).toMatchObject({ status: 'dead' });
  });

  it('keeps apart concurrent calls that differ only in their instructions, when their order changes', async () => {
    const code: Code = (ai, context) =>
      Promise.all(
        ['critic', 'fan'].map(async (system, i) => {
          await delay(context.attempt === 1 ? 10 * i + 1 : 20 - 10 * i);
          const model = scripted(async () => {
            await delay(50 * (i + 1));
            if (system === 'fan' && context.attempt === 1) interrupt(context);
            context.signal.throwIfAborted();
            return system;
          });
          return (await generateText({ model: ai.model(model), system, prompt: 'Judge it' })).text;
        }),
      );
    expect(await result(await run(code))).toEqual(['critic', 'fan']);
  });
});

it('refuses an undo inside a tool before the step takes effect', async () => {
  const book = jest.fn();
  await offer(
    workflow('act', async (_, flow) => {
      await ask(durable(flow), 'book', { book: toolOf(() => flow.step('book', book, { undo: () => undefined })) });
    }),
  );
  expect(await outcome(await start('act'))).toMatchObject({ error: { code: 'NOT_SUPPORTED' } });
  expect(book).not.toHaveBeenCalled();
});

/** Starts a workflow that fails after `code` the first time. */
async function failsOnce(
  code: (flow: Flow, loop: (ai: Durable, approve?: string[]) => Promise<string>) => Promise<unknown>,
) {
  const [model, pay, ship] = [obedient(), jest.fn(() => 'paid'), jest.fn().mockRejectedValueOnce(final('no'))];
  await offer(
    workflow('act', async (_, flow) => {
      await code(flow, (ai, approve) => ask(ai, 'pay', { pay: toolOf(pay) }, approve, model));
      await flow.step('ship', ship);
    }),
  );
  return { id: await start('act'), model, pay };
}

describe('a loop inside a step', () => {
  async function failed(undo?: () => void) {
    const started = await failsOnce((flow, loop) => flow.step('loop', () => loop(durable(flow)), { undo }));
    await world.advance(HOUR);
    return started;
  }

  it('continues an aborted loop in the retry of the step, without a second approval', async () => {
    let timeout: AbortController;
    const pay = jest.fn(() => timeout.abort(new DOMException('late', 'TimeoutError')));
    const { id } = await failsOnce((flow) => {
      const ai = durable(flow);
      const [model, tools] = [
        ai.model(obedient(), { key: 'pay' }),
        ai.tools({ pay: toolOf(pay) }, { approve: ['pay'] }),
      ];
      const loop = async () => {
        timeout = new AbortController();
        await generateText({ model, tools, stopWhen, prompt: 'pay', abortSignal: timeout.signal });
      };
      return flow.step('loop', loop, { retry: { base_ms: 10, cap_ms: 10 } });
    });
    await world.until(world.client.approve(id));
    await world.advance(5000);
    expect(await world.until(world.client.task(id))).toMatchObject({ status: 'dead' });
    expect(await outcome(id)).toMatchObject({ error: { message: 'no' } });
    expect(pay).toHaveBeenCalledTimes(1);
  });

  it('repeats no tool that the code of a retried step calls itself', async () => {
    const [pay, save] = [jest.fn(), jest.fn().mockRejectedValueOnce(new Error('busy'))];
    await failsOnce((flow) => {
      const tools = durable(flow).tools({ pay: toolOf(pay) });
      const act = async () => save(await tools.pay.execute!({}, { toolCallId: 'own', messages: [], context: {} }));
      return flow.step('direct', act, { retry: { base_ms: 10, cap_ms: 10 } });
    });
    expect([pay.mock.calls.length, save.mock.calls.length]).toEqual([1, 2]);
  });

  it('keeps the calls up to the point of a restore', async () => {
    const { id, pay } = await failed();
    const steps = await world.until(world.client.workflows.steps(id));
    await world.until(
      world.client.workflows.restoreCheckpoint(id, steps.find(({ name }) => name?.startsWith('tool'))!.name!),
    );
    await result(id);
    expect(pay).toHaveBeenCalledTimes(1);
  });

  it('makes its calls again after the step was undone', async () => {
    const { id, pay } = await failed(() => undefined);
    await replay(id);
    await result(id);
    expect(pay).toHaveBeenCalledTimes(2);
  });
});

describe('with the context of a workflow', () => {
  async function failed(approve: string[]) {
    const undo = jest.fn();
    const started = await failsOnce(async (flow, loop) => {
      if (approve.length === 0) await loop(durable(flow.context));
      await flow.step('book', async () => approve.length > 0 && loop(durable(flow.context), approve), { undo });
    });
    return { ...started, undo };
  }

  it('repeats no call while compensation looks for an undo', async () => {
    const { model, pay, undo } = await failed([]);
    await world.advance(HOUR);
    expect([model.calls.length, pay.mock.calls.length, undo.mock.calls.length]).toEqual([2, 1, 1]);
  });

  it('asks under the key that a chat is told, also after the step was undone', async () => {
    const { id } = await failed(['pay']);
    await world.until(world.client.approve(id));
    await world.advance(5000);
    await replay(id);
    await world.advance(5000);
    const steps = await world.until(world.client.workflows.steps(id));
    const key = steps.findLast(({ name }) => name?.startsWith('model'))!.name!.replace('model', 'approve pay');
    expect(await world.until(world.client.approve(id, { key: `${key}/1` }))).toBe(true);
  });
});

it.each(['workflow', 'handler'] as const)('keeps the calls of a workflow that a %s hands off to', async (host) => {
  const [model, pay, undo] = [obedient(), jest.fn(() => 'paid'), jest.fn()];
  let system = 'old';
  const triage = HOSTS[host](async (ai, context) => {
    await generateText({ model: ai.model(model), prompt: 'who' });
    return context.handOff('expert', { reason: 'money' });
  });
  const expert = workflow('expert', async (_, flow) => {
    const ai = durable(flow);
    const loop = { model: ai.model(model, { key: 'pay' }), tools: ai.tools({ pay: toolOf(pay) }), stopWhen, system };
    const { text } = await generateText({ ...loop, prompt: 'pay' });
    await flow.step(`book ${text}`, () => null, { undo });
    system = 'new';
    await flow.sleep('later', 600_000);
    throw final('no');
  });
  await offer(triage, expert);
  expect(await outcome(await start('act'))).toMatchObject({ error: { message: 'no' } });
  await world.advance(60_000);
  expect([model.calls.length, pay.mock.calls.length, undo.mock.calls.length]).toEqual([3, 1, 1]);
});

it('keeps the slot of an ordinary step that works while its timer runs', async () => {
  let [working, most] = [0, 0];
  const work = async () => {
    most = Math.max(most, ++working);
    await delay(10_000);
    working -= 1;
  };
  const act = workflow('act', (_, flow) =>
    flow.step('work', () => delay(1).then(() => Promise.race([work(), flow.context.sleep('timeout', HOUR)]))),
  );
  const only = await agent('only', act, { concurrency: 1 }).start(world.client);
  const ids = await Promise.all([1, 2, 3].map(() => world.client.submit('act', {})));
  for (const { id } of ids) await result(id);
  await world.until(only.stop());
  expect(most).toBe(1);
});
