// Timeouts of model calls: Muster's own for each try, and those of the caller.
import { once } from 'node:events';
import { generateText, stepCountIs, streamText } from 'ai';
import { type Context, capability, workflow } from 'muster';
import { type Durable, durable, type ModelOptions } from 'muster/ai';
import {
  delay,
  HOUR,
  offer,
  outcome,
  result,
  start,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { scripted, toolOf } from './scripted.js';
import { AI_VERSION } from './version.js';

useManualWorld();

const stopWhen = stepCountIs(10);
const never = () => new Promise<never>(() => undefined);
type Code = (ai: Durable, context: Context) => Promise<unknown>;
const HOSTS = {
  workflow: (code: Code) => workflow('act', (_, flow) => code(durable(flow), flow.context)),
  handler: (code: Code) => capability('act').handle((_, context) => code(durable(context), context)),
};
const named = (modelId: string, script: Parameters<typeof scripted>[0]) => ({ ...scripted(script), modelId });

/** AbortSignal.timeout() on the manual clock. */
function timeout(ms: number, message = 'late'): AbortSignal {
  const controller = new AbortController();
  void delay(ms).then(() => controller.abort(new DOMException(message, 'TimeoutError')));
  return controller.signal;
}

/** Streams a word after each of these pauses. */
function pausing(...pauses: number[]) {
  const model = scripted(() => '');
  async function* parts() {
    for (const ms of pauses) {
      await delay(ms);
      yield { type: 'text-delta', id: '0', delta: 'word ' };
    }
    const { finishReason, usage } = await model.doGenerate({ prompt: [{ role: 'user', content: [{} as never] }] });
    yield { type: 'finish', finishReason, usage };
  }
  return { ...model, doStream: async () => ({ stream: ReadableStream.from(parts()) as never }) };
}

/** A model that stalls in its first calls. */
function stalling(times = 1) {
  const model = scripted(() => (model.calls.length <= times ? never() : 'answer'));
  return model;
}

async function read(model: unknown, settings: object = {}): Promise<string> {
  const { textStream } = streamText({ model, prompt: 'b', abortSignal: timeout(500), ...settings } as never);
  let text = '';
  for await (const delta of textStream) text += delta;
  return text;
}

describe.each(['workflow', 'handler'] as const)('in a %s', (host) => {
  const run = (code: Code) => offer(HOSTS[host](code)).then(() => start('act', {}));

  describe.each(['generateText', 'streamText'])('with %s', (how) => {
    const text = async (settings: object): Promise<string> => {
      const all = { prompt: 'a', stopWhen, onError() {}, ...settings } as never;
      return how === 'streamText' ? streamText(all).text : (await generateText(all)).text;
    };

    it('retries a try that times out', async () => {
      const model = scripted(() => (model.calls.length === 1 ? never() : 'answer'));
      expect(await result(await run((ai) => text({ model: ai.model(model, { timeoutMs: 500 }) })))).toBe('answer');
    });

    it('falls back within the attempt, by the timeout of each model', async () => {
      const models = [{ model: named('a', never), timeoutMs: 100 }, named('b', () => delay(900).then(() => 'b'))];
      const code: Code = async (ai, { attempt }) => [await text({ model: ai.model(models) }), attempt];
      expect(await result(await run(code))).toEqual(['b', 1]);
    });

    it("asks the next model after each of the caller's timeouts", async () => {
      const models = [named('a', never), named('b', never), named('c', () => 'c')];
      expect(await result(await run((ai) => text({ model: ai.model(models), abortSignal: timeout(500) })))).toBe('c');
      expect(models.map(({ calls }) => calls.length)).toEqual([1, 1, 1]);
    });

    it.each([
      ['its own timeouts', true, () => undefined],
      ["the caller's timeouts", true, () => timeout(50)],
      [
        'no aborts',
        false,
        () => {
          const controller = new AbortController();
          timeout(50).addEventListener('abort', () => controller.abort());
          return controller.signal;
        },
      ],
    ])('counts %s for the breaker', async (_, opens, signal) => {
      const stalled = named('a', never);
      const code: Code = async (ai) => {
        const model = ai.model([stalled, named('b', () => 'b')], { timeoutMs: 100, optional: true });
        for (let i = 0; i < 24; i++) await text({ model, prompt: `${i}`, abortSignal: signal() }).catch(String);
      };
      await result(await run(code));
      expect(stalled.calls.length < 24).toBe(opens);
    });

    describe('and a capability as its tool', () => {
      async function research(signal: () => AbortSignal, onError?: (error: Error) => string) {
        const crawl = capability('crawl').handle(() => delay(20_000).then(() => 'pages'));
        const model = scripted(({ results }) => results[0] ?? [['crawl', {}]]);
        await offer(crawl);
        const code: Code = async (ai) => {
          const tools = ai.tools({}, { capabilities: [crawl] });
          const settings = { model: ai.model(model, { optional: true }), tools, abortSignal: signal() };
          return text(settings).catch(onError);
        };
        return [await result(await run(code)), model.calls.length];
      }
      const name = ({ name }: Error) => name;

      it.each([100, 5000])('keeps a total timeout of %d ms through the suspension', async (ms) => {
        expect(await research(() => timeout(ms), name)).toEqual(['TimeoutError', 1]);
      });

      it('gives the retry a new timeout', async () => {
        expect(await research(() => timeout(5000))).toEqual(['pages', 2]);
      });

      // A plain handler keeps its signals while it waits.
      if (host === 'handler') return;

      it('continues if the timeout has not expired, or concerns only a step', async () => {
        const signal = () => AbortSignal.any([timeout(HOUR), timeout(5000, 'Step timeout of 5000ms exceeded')]);
        expect(await research(signal, name)).toEqual(['pages', 2]);
      });
    });
  });

  it.each([
    [{}, [50_000, 300_000, 1000], 'word word word '],
    [{}, [70_000], 'fallback'],
    [{}, [1000, HOUR / 2], 'fallback'],
    [{ timeoutMs: 100 }, [90, 90, 90], 'word word word '],
    [{ timeoutMs: 100 }, [90, 110], 'fallback'],
  ])('with %j, a stream with the pauses %j yields "%s"', async (options: ModelOptions, pauses, expected) => {
    const models = [pausing(...pauses), named('b', () => 'fallback')];
    const code: Code = async (ai) => streamText({ model: ai.model(models, options), prompt: 'a' }).text;
    expect(await result(await run(code))).toBe(expected);
  });

  describe.each(['model 1', 'tool 1', 'model 2', 'tool 2', 'model 3'])('when a stream times out in %s', (where) => {
    function loop() {
      let hasStalled = false;
      const reach = async (place: string) => {
        if (place !== where || hasStalled) return;
        hasStalled = true;
        await delay(900);
      };
      const model = scripted(async ({ results: { length } }) => {
        await reach(`model ${length + 1}`);
        return length < 2 ? [['look', { n: length + 1 }, `call${length}`]] : 'answer';
      });
      const look = jest.fn(({ n }) => reach(`tool ${n}`).then(() => n));
      const stream = (ai: Durable) => {
        const tools = ai.tools({ look: toolOf(look) });
        const keyed = ai.model(model, { key: 'loop' });
        return streamText({ model: keyed, tools, stopWhen, prompt: 'a', abortSignal: timeout(500) });
      };
      return { look, stream };
    }

    it('passes only the whole answer to the next step', async () => {
      const { look, stream } = loop();
      const code: Code = async (ai, context) => {
        const text = await stream(ai).text;
        return context.once('send', () => text);
      };
      expect([await result(await run(code)), look.mock.calls.length]).toEqual(['answer', 2]);
    });

    // Version 6 of the SDK does not reject after a timeout during later tools.
    if (where !== 'tool 2')
      it('lets the code react with another step', async () => {
        const { stream } = loop();
        const code: Code = async (ai, context) => {
          const text = await stream(ai).text.then(undefined, ({ name }) => name);
          await context.sleep('replay', HOUR);
          return [text, await context.subtask('report', 'report', {})];
        };
        await offer(capability('report').handle(() => 'reported'));
        expect(await result(await run(code))).toEqual(['TimeoutError', 'reported']);
      });

    it('does not complete with what the stream has yielded', async () => {
      const { stream } = loop();
      const code: Code = async (ai) => {
        let text = '';
        for await (const delta of stream(ai).textStream) text += delta;
        return text;
      };
      expect(await result(await run(code))).toBe('answer');
    });
  });

  describe('when a stream times out in the code of a step', () => {
    const inTool = (expert: (ai: Durable) => Promise<string>, other = async (_: Durable): Promise<unknown> => 1) =>
      run(async (ai) => {
        const calls = [['expert', {}] as const, ['other', {}] as const];
        const model = ai.model(scripted(({ results }) => (results.length > 0 ? `[${results[0]}]` : calls)));
        const tools = ai.tools({ expert: toolOf(() => expert(ai)), other: toolOf(() => other(ai)) });
        return (await generateText({ model, tools, stopWhen, prompt: 'a' })).text;
      }).then(result);

    it('a tool fails', async () => {
      expect(await inTool((ai) => read(ai.model(stalling())))).toMatch(/timed out|late/);
    });

    it('a step of another tool is no reaction', async () => {
      const expert = (ai: Durable) => read(ai.model(stalling())).finally(() => delay(200));
      const other = (ai: Durable) => delay(600).then(() => read(ai.model(stalling(0))));
      expect(await inTool(expert, other)).toMatch(/timed out|late/);
    });

    it('a tool may react with another call, or do without an optional answer', async () => {
      const expert = async (ai: Durable) =>
        (await read(ai.model(stalling())).catch(() => '')) || read(ai.model(stalling(0)), { prompt: 'c' });
      const other = (ai: Durable) => read(ai.model(stalling(), { optional: true }), { prompt: 'd' }).catch(String);
      expect(await inTool(expert, other)).toBe('[answer]');
    });

    it('once() does not record the missing answer', async () => {
      const model = stalling();
      expect(await result(await run((ai, context) => context.once('ask', () => read(ai.model(model)))))).toBe('answer');
    });
  });

  if (AI_VERSION === 7)
    it.each([
      [{ toolMs: 500 }, 200, 500],
      [{ toolMs: 500 }, 750, 500],
      [{ toolMs: 500 }, HOUR, 500],
      [{ toolMs: 500, loopMs: 400 }, 0, 400],
    ])('with %j and an approval after %d ms, a tool has about %d ms', async (limits, waitMs, expected) => {
      const { toolMs, loopMs = 2 * HOUR } = limits as { toolMs: number; loopMs?: number };
      const timers = jest.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => timeout(ms));
      // A handler may not approve, so the approval comes from outside its context.
      const begun = Promise.withResolvers<string>();
      void begun.promise.then((id) => delay(waitMs).then(() => world.client.approve(id)));
      const hadMs = new Promise<number>((resolve) => {
        void run(async (ai, { client, id }) => {
          const { clock } = client.instance.ports;
          const pay = toolOf(async (_, options) => {
            const [beganAt, { abortSignal }] = [clock.now(), options as { abortSignal: AbortSignal }];
            if (!abortSignal.aborted) await once(abortSignal, 'abort');
            resolve(clock.now() - beganAt);
          });
          begun.resolve(id);
          const model = ai.model(scripted(() => [['pay', {}]]));
          const tools = ai.tools({ pay }, { approve: ['pay'] });
          await generateText({ model, tools, prompt: 'a', timeout: { toolMs } as never, abortSignal: timeout(loopMs) });
        });
      });
      expect(await world.until(hadMs).finally(() => timers.mockRestore())).toBeCloseTo(expected, -2);
    });

  it('fails if every attempt ignores the timeout', async () => {
    const code: Code = async (ai) =>
      streamText({ model: ai.model(scripted(never)), prompt: 'a', abortSignal: timeout(500) }).consumeStream();
    expect(await outcome(await run(code))).toMatchObject({ attempt: 3, error: { code: 'MODEL_TIMED_OUT' } });
  });
});

describe('when streams time out in flow.step()', () => {
  it('a step that has taken effect is undone', async () => {
    const undo = jest.fn();
    const ask = (ai: Durable) => read(ai.model(stalling(9))).catch(() => '');
    await offer(workflow('act', (_, flow) => flow.step('book', () => ask(durable(flow)), { undo })));
    expect(await outcome(await start('act'))).toMatchObject({ error: { code: 'MODEL_TIMED_OUT' } });
    await world.advance(HOUR);
    expect(undo).toHaveBeenCalledTimes(1);
  });

  it.each([undefined, { max_attempts: 2 }])('steps that share the signal run again, with retry: %j', async (retry) => {
    const model = stalling(2);
    await offer(
      workflow('act', (_, flow) => {
        const shared = timeout(500);
        const ask = (prompt: string) =>
          read(durable(flow).model(model), { prompt, abortSignal: shared.aborted ? timeout(500) : shared });
        return Promise.all(['a', 'b'].map((name) => flow.step(name, () => ask(name), { retry })));
      }),
    );
    expect([await result(await start('act')), model.calls.length]).toEqual([['answer', 'answer'], 4]);
  });
});
