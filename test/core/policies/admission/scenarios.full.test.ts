// A sample of the scenarios of test/sim/admission.full.test.ts, on real servers with agents that do not use the SDK.

import { setTimeout as delay } from 'node:timers/promises';
import { judge, type Tolerance } from '../../../sim/admission/judge.js';
import { Failure, Play, type Timing } from '../../../sim/admission/play.js';
import { drawScenario, type Shape, type Worker } from '../../../sim/admission/scenario.js';
import { startAmqpAgent } from '../../../support/amqp-agent.js';
import { serving } from '../../../support/http.js';
import { type Held, HttpAgent } from '../../../support/http-agent.js';
import { testSeeds } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';

/** Other tests share the processors. */
const REAL: Tolerance = { lagMs: 400, idleMs: 4000, keptMs: 20_000 };

/** Only what a handler can do without the SDK. */
const PLAIN: Shape = {
  spanMs: 2000,
  batchSizes: [2, 4, 8],
  taskMs: [5, 50, 150],
  perSecond: [10, 20],
  behaviors: ['fails', 'dies', 'is throttled'],
  actions: ['set', 'pause limit', 'pause queue', 'open breaker', 'drain'],
};

type Stop = () => Promise<unknown>;
type Join = (w: World, worker: Worker, play: Play, timing: Timing) => Promise<Stop>;

/** Runs a handler, and returns its failure as HTTP and bus-only agents report it. */
async function failureOf(handling: Promise<unknown>): Promise<object | undefined> {
  try {
    await handling;
    return undefined;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const { retryable, rateLimited, retryAfterMs, pauseLimit } = error.advice;
    return {
      error: { code: 'PLANNED', message: error.message },
      retryable,
      rate_limited: rateLimited,
      retry_after_seconds: retryAfterMs && retryAfterMs / 1000,
      pause_limit: pauseLimit,
    };
  }
}

const overHttp: Join = async (w, worker, play, timing) => {
  const served = await serving(await w.connect('api'));
  const agent = new HttpAgent(served.api.url, worker.id);
  expect((await agent.register(worker.capabilities, { capacity: worker.slots })).status).toBe(201);
  const handling = new Set<Promise<void>>();
  const handle = async (task: Held): Promise<void> => {
    const failure = await failureOf(play.handle(worker, task.parameters, timing));
    expect((await agent.say(failure ? 'fail' : 'complete', task, failure ?? { output: null })).status).toBeLessThan(
      300,
    );
  };
  let isStopped = false;
  const claiming = (async () => {
    while (!isStopped) {
      if (handling.size >= worker.slots) await Promise.race(handling);
      for (const task of await agent.claim({ max: worker.slots - handling.size, wait_seconds: 1 })) {
        const handled: Promise<void> = handle(task).finally(() => handling.delete(handled));
        handling.add(handled);
      }
    }
  })();
  return async () => {
    isStopped = true;
    await Promise.all([claiming, ...handling]);
    await served.stop();
  };
};

const withAmqp: Join = async (w, worker, play, timing) => {
  const { bus, clock } = (await w.connect()).instance.ports;
  const agent = await startAmqpAgent({
    bus,
    clock,
    prefix: w.prefix,
    id: worker.id,
    capability: worker.capabilities.map((name) => ({ name })),
    slots: worker.slots,
    work: async ({ parameters }) => (await failureOf(play.handle(worker, parameters as never, timing))) ?? {},
  });
  return agent.kill;
};

const KINDS: [string, Join, Shape][] = [
  ['over HTTP', overHttp, PLAIN],
  ['with RabbitMQ alone', withAmqp, { ...PLAIN, actions: PLAIN.actions.filter((action) => action !== 'drain') }],
];

describe.each(KINDS)('agents that work %s', (_, join, shape) => {
  it.each(testSeeds(Number(process.env.MUSTER_TEST_SCENARIOS ?? 1)))('keep every rule (seed %i)', async (seed) => {
    const scenario = drawScenario(seed, shape);
    const play = new Play(scenario);
    const w = await world();
    const stops: Stop[] = [];
    try {
      await w.manager();
      let begin = 0;
      const timing: Timing = { now: () => performance.now() - begin, sleep: (ms) => delay(ms) };
      for (const worker of scenario.workers) {
        stops.push(await join(w, worker, play, timing));
        play.joined(worker, 0);
      }
      begin = performance.now();
      const performing: Promise<string[]>[] = [];
      for (const { at, perform, lasts } of play.steps()) {
        await delay(Math.max(0, at - timing.now()));
        performing.push(perform(w.client, timing));
        if (!lasts) await performing.at(-1);
      }
      await Promise.all((await Promise.all(performing)).flat().map((id) => w.client.outcome(id)));
      play.trace.endedAt = timing.now();
      expect(judge(play.trace, REAL)).toEqual([]);
    } finally {
      await Promise.all(stops.map((stop) => stop()));
      await w.close();
    }
  });
});
