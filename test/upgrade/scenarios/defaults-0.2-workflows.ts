// Workflows and handlers that began at defaults 0.2, with records that the safe rules would not have written.
import { randomUUID } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage } from '@langchain/core/messages';
import { generateText } from 'ai';
import type { Client, Context, Flow } from 'muster';
import 'muster/langgraph';
import { eventually } from '../../support/eventually.js';
import type { AfterUpgrade } from './after-upgrade.js';
import { loop } from './ai.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import type { Scenario, Script } from './scenario.js';

/** The remedy of a held task is a change of its code. By task id: the keys that its conversations have been given. */
const givenKeys = new Map<string, readonly string[]>();

const keysIn = (remedy: string): string[] => remedy.match(/#[\w-]{12}/g)!;

/** Waits until the task is held, and gives its conversations the keys that the error names. */
async function applyRemedy(s: AfterUpgrade, id = s.id): Promise<void> {
  const task = await eventually(
    () => s.client.task(id),
    (found) => found?.error?.code === 'PROMPT_CHANGED',
  );
  expect(task!.status).not.toBe('dead');
  givenKeys.set(id, keysIn(task!.error!.message));
}

async function applyRemedyToUndo(s: AfterUpgrade): Promise<void> {
  const held = await s.untilHeld('pass the key of that record', `${s.id}.undo-1`);
  givenKeys.set(s.id, keysIn(held.question));
  await held.release();
}

function keyed(target: Flow | Context, index: number) {
  const key = givenKeys.get(target.id)?.[index];
  return { model: key === undefined ? {} : { key } };
}

/** Both requests are equal. Only the tools know the customer. */
async function serveTwins(target: Flow | Context, script: Script, beforeBob?: () => Promise<unknown>) {
  const serve = async (customer: string, index: number) => {
    const refund = async () => script.effect(`${customer} refund`);
    return (await generateText(loop(target, script, { refund, ...keyed(target, index) }))).text;
  };
  const ann = await serve('ann', 0);
  await beforeBob?.();
  return [ann, await serve('bob', 1)];
}
const TWINS = ['lookUp done, ann refund done', 'lookUp done, bob refund done'];

async function varyingRequest(target: Flow | Context, script: Script): Promise<string> {
  const options = { refund: async () => script.effect('refund'), ...keyed(target, 0) };
  return (await generateText({ ...loop(target, script, options), system: `Request ${randomUUID()}` })).text;
}

/** While this file exists, the agent runs the code from before a deployment. */
const earlierCodeMark = (directory: unknown, id: string): string => join(String(directory), `earlier-${id}`);

/** A deployment has renamed one step, added one and removed one. */
async function changedCode(flow: Flow, { effect }: Script): Promise<string[]> {
  const { client, id } = flow.context;
  await flow.event('begin');
  const isEarlier = existsSync(earlierCodeMark(client.instance.config.WORKSPACE_DIR, id));
  const step = (name: string) => flow.step(name, () => effect(name));
  const done = [await step(isEarlier ? 'quote' : 'get a quote')];
  if (!isEarlier) done.push(await step('check stock'));
  done.push(await step('charge'));
  if (isEarlier) await step('notify');
  await flow.event('deployed');
  return done;
}

async function deployChange(s: BeforeUpgrade): Promise<void> {
  const mark = earlierCodeMark(s.directory, s.id);
  writeFileSync(mark, '');
  await s.client.workflows.send(s.id, 'begin');
  await s.untilStep('notify');
  await s.untilStatus('suspended');
  rmSync(mark);
  await s.client.workflows.send(s.id, 'deployed');
}

class Writer extends BaseChatModel {
  readonly #effect: Script['effect'];

  constructor(effect: Script['effect']) {
    super({});
    this.#effect = effect;
  }

  _llmType(): string {
    return 'openai';
  }

  override invocationParams(): object {
    return { model: 'gpt-4o', max_tokens: 100 };
  }

  async _generate() {
    const text = this.#effect('model');
    const usage_metadata = { input_tokens: 80, output_tokens: 20, total_tokens: 100 };
    return { generations: [{ text, message: new AIMessage({ content: text, usage_metadata }) }] };
  }
}

const ownSpending = (flow: Flow, { effect }: Script): Promise<string> =>
  flow.step('write', async () => {
    const { text, usage_metadata } = await new Writer(effect).invoke('Write.');
    await flow.context.spend({ tokens: usage_metadata!.total_tokens });
    return text;
  });

/** The part of a workflow that has finished before the upgrade. */
interface Past {
  readonly name: string;
  readonly run: (flow: Flow, script: Script) => Promise<unknown>;
  readonly result: unknown;
  /** What the whole task has cost. */
  readonly tokens?: number;
  /** Runs once the workflow is waiting in `run`. */
  readonly drive?: (s: BeforeUpgrade) => Promise<void>;
  /** Set if every replay is held until this has run. */
  readonly remedy?: (s: AfterUpgrade, id?: string) => Promise<void>;
}

const PASTS: readonly Past[] = [
  {
    name: 'two equal requests with tools',
    run: (flow, script) => serveTwins(flow, script),
    result: TWINS,
    tokens: 600,
  },
  {
    name: 'a request that differs in every replay',
    run: varyingRequest,
    result: 'lookUp done, refund done',
    tokens: 300,
    remedy: applyRemedy,
  },
  {
    name: 'steps that did not fit its history',
    run: changedCode,
    result: ['get a quote done', 'check stock done', 'charge done'],
    drive: deployChange,
  },
  { name: 'its own spend() for a LangChain model', run: ownSpending, result: 'model done', tokens: 100 },
];

/** Each way in which the code of a workflow replays its history. */
function endingsOf({ name, run, result, tokens, drive, remedy }: Past): Scenario[] {
  const waits: Scenario['workflow'] = async (flow, script) => {
    const past = await run(flow, script);
    await flow.step('reserve', () => script.effect('reserve'), { undo: () => script.effect('undo') });
    await flow.approval('continue');
    return [past, await flow.step('last', () => script.effect('last'))];
  };
  const start = async (s: BeforeUpgrade, options = {}): Promise<void> => {
    await s.start('flow', options);
    if (drive === undefined) return;
    await s.untilStatus('suspended');
    await drive(s);
  };
  const untilAsking = async (s: BeforeUpgrade): Promise<void> => {
    await start(s);
    await s.untilAsking();
    await s.untilStatus('suspended');
  };
  const completes = async (s: AfterUpgrade): Promise<void> => {
    await remedy?.(s);
    await s.completes([result, 'last done'], ['last']);
    givenKeys.delete(s.id);
    expect((await s.client.task(s.id))!.cost?.tokens).toBe(tokens);
  };
  return [
    {
      name: `a workflow with ${name}, which is approved`,
      workflow: waits,
      arrange: untilAsking,
      async check(s) {
        // After a loss of Redis, it asks again only when its replay has reached the approval.
        await Promise.all([eventually(() => s.client.approve(s.id), Boolean), completes(s)]);
      },
    },
    {
      name: `a workflow with ${name}, which is forked`,
      workflow: waits,
      arrange: untilAsking,
      async check(s) {
        const { id } = await s.client.workflows.fork(s.id, 'reserve');
        await remedy?.(s, id);
        await eventually(() => s.client.approve(id), Boolean, { withinMs: 90_000 });
        expect([await s.result(id), s.effects]).toEqual([[result, 'last done'], ['last']]);
      },
    },
    {
      name: `a workflow with ${name}, which is cancelled`,
      workflow: waits,
      arrange: untilAsking,
      async check(s) {
        await s.client.cancel(s.id);
        if (remedy !== undefined) await applyRemedyToUndo(s);
        await s.untilUndone(['reserve']);
        expect(s.effects).toEqual(['undo']);
      },
    },
    {
      name: `a workflow with ${name}, which has died`,
      workflow: async (flow, script) => [await run(flow, script), await flow.step('last', () => script.fails('last'))],
      async arrange(s) {
        await start(s, { retry: { max_attempts: 1 } });
        await s.untilDead();
      },
      async check(s) {
        await s.replay();
        await completes(s);
      },
    },
  ];
}

/** These must also finish from what PostgreSQL alone has stored. */
export const APPROVED_AT_02 = PASTS.map(({ name }) => `a workflow with ${name}, which is approved`);

/** The client that the code submits with. Undefined: `context.client`. */
let outerClient: Client | undefined;

export const workflowsAt02: Scenario[] = [
  ...PASTS.flatMap(endingsOf),
  {
    name: 'a workflow that has yet to make the second of two equal requests',
    workflow: (flow, script) => serveTwins(flow, script, () => flow.approval('continue')),
    arrange: (s) => s.startUntilSuspended('flow'),
    async check(s) {
      await s.client.approve(s.id);
      await s.completes(TWINS, ['round 1', 'lookUp', 'round 2', 'bob refund', 'round 3']);
    },
  },
  {
    name: 'a handler with two equal requests with tools',
    async handler(context, script) {
      const answers = await serveTwins(context, script);
      await context.approval('continue');
      return answers;
    },
    arrange: (s) => s.startUntilSuspended('handler'),
    async check(s) {
      await s.client.approve(s.id);
      await applyRemedy(s);
      await s.completes(TWINS, []);
    },
  },
  {
    name: 'a handler with a request that differs in every replay',
    async handler(context, script) {
      const answer = await varyingRequest(context, script);
      await context.approval('continue');
      return answer;
    },
    arrange: (s) => s.startUntilSuspended('handler'),
    async check(s) {
      await s.client.approve(s.id);
      await applyRemedy(s);
      await s.completes('lookUp done, refund done', []);
    },
  },
  {
    name: 'a workflow under a budget that has yet to submit through another client',
    async workflow(flow, { effect, job }) {
      await flow.step('reserve', () => effect('reserve'), { undo: () => effect('undo') });
      await flow.approval('continue');
      const client = outerClient ?? flow.context.client;
      return flow.step('ship', async () => client.result(await client.submit('work', job('ship'))));
    },
    arrange: (s) => s.startUntilSuspended('flow', { budget: { usd: 1 } }),
    async check(s) {
      outerClient = s.client;
      await s.client.approve(s.id);
      const held = await s.untilHeld('Use context.client');
      outerClient = undefined;
      await held.release();
      await s.completes('ship done', ['ship']);
    },
  },
];
