// Generated agents of LangChain with middleware give the same messages and effects on Muster as without it.
// On Muster, the task is suspended at every review and wait, and each model call fails once.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, type BaseMessage } from '@langchain/core/messages';
import { tool } from '@langchain/core/tools';
import { Command, entrypoint, getConfig, type Interrupt, MemorySaver } from '@langchain/langgraph';
import * as fc from 'fast-check';
import {
  type AgentMiddleware,
  createAgent,
  createMiddleware,
  humanInTheLoopMiddleware,
  modelCallLimitMiddleware,
  toolCallLimitMiddleware,
  toolRetryMiddleware,
} from 'langchain';
import { z } from 'zod';
import { contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { Stage } from './stage.js';

const TOOLS = ['works', 'waits', 'breaks', 'pays'];
const INPUT = { messages: [{ role: 'user', content: 'Begin' }] };
const CONFIG = { recursionLimit: 100 };

const MIDDLEWARE: Record<string, (effects: string[]) => unknown> = {
  'model limit': () => modelCallLimitMiddleware({ runLimit: 2, exitBehavior: 'end' }),
  'tool limit': () => toolCallLimitMiddleware({ runLimit: 3 }),
  'tool retry': () => toolRetryMiddleware({ maxRetries: 1, initialDelayMs: 0, jitter: false }),
  wrapper: () => createMiddleware({ name: 'Wrapper', wrapToolCall: (request, call) => call(request) }),
  audit: (effects) =>
    createMiddleware({
      name: 'Audit',
      stateSchema: z.object({ rounds: z.number().default(0), _secret: z.string().default('') }),
      beforeAgent: () => void effects.push('began'),
      afterModel: ({ rounds }) => ({ rounds: rounds + 1, _secret: 'private' }),
      afterAgent: () => void effects.push('ended'),
    }),
};

interface Program {
  /** The tools that the model calls in each round. */
  readonly rounds: readonly (readonly string[])[];
  readonly middleware: readonly string[];
  readonly review: 'batched' | 'per_call';
  readonly approves: boolean;
  readonly version?: 'v1' | 'v2';
  readonly invokedBy?: 'Muster' | 'a node' | 'a tool';
}

class Scripted extends BaseChatModel {
  readonly #rounds: Program['rounds'];
  readonly #effects: string[];
  readonly #failed = new Set<number>();

  constructor(rounds: Program['rounds'], effects: string[]) {
    super({});
    this.#rounds = rounds;
    this.#effects = effects;
  }

  _llmType() {
    return 'scripted';
  }

  override bindTools() {
    return this;
  }

  async _generate(messages: BaseMessage[]) {
    const round = messages.filter(({ type }) => type === 'ai').length;
    if (contextOf(getConfig()) && !this.#failed.has(round)) {
      this.#failed.add(round);
      throw new Error('unavailable');
    }
    this.#effects.push(`model ${round}`);
    const tool_calls = (this.#rounds[round] ?? []).map((name, i) => ({
      id: `${round}-${i}`,
      name,
      args: { id: `${round}-${i}` },
    }));
    return { generations: [{ text: '', message: new AIMessage({ content: `Round ${round}`, tool_calls }) }] };
  }
}

function build(program: Program, effects: string[], needsReview = () => true) {
  const tools = TOOLS.map((name) => {
    const act = async ({ id }: { id: string }, runtime: object) => {
      if (name === 'waits') await contextOf(runtime)?.approval(`wait ${id}`);
      effects.push(`${name} ${id}`);
      if (name === 'breaks') throw new Error('declined');
      return id;
    };
    return tool(act, { name, schema: z.object({ id: z.string() }) });
  });
  const review = humanInTheLoopMiddleware({
    interruptOn: { pays: { allowedDecisions: ['approve', 'reject'], when: needsReview } },
    interruptMode: program.review,
  });
  const middleware = [review, ...program.middleware.map((name) => MIDDLEWARE[name]!(effects))] as AgentMiddleware[];
  const model = new Scripted(program.rounds, effects);
  const agent = createAgent({ model, tools, middleware, version: program.version ?? 'v2' });
  const invoke = () => agent.invoke(INPUT);
  const graphs = {
    Muster: agent,
    'a node': entrypoint('main', invoke),
    'a tool': entrypoint('main', () => tool(invoke, { name: 'delegate' }).invoke('')),
  };
  return graphs[program.invokedBy ?? 'Muster'] as typeof agent;
}

/** The state as JSON, without the random ids of messages. */
function comparable(state: unknown) {
  const { messages, ...rest } = JSON.parse(JSON.stringify(state));
  return { ...rest, messages: messages.map(({ kwargs }: { kwargs: BaseMessage }) => kwargs.content) };
}

async function runAlone(program: Program) {
  const effects: string[] = [];
  const agent = build(program, effects);
  agent.checkpointer = new MemorySaver();
  const verdict = program.approves ? { type: 'approve' } : { type: 'reject', message: 'no' };
  const answerTo = ({ value }: Interrupt) =>
    program.review === 'batched' ? { decisions: Object(value).actionRequests.map(() => verdict) } : verdict;
  const finish = async (input: object): Promise<unknown> => {
    const state = await agent.invoke(input as never, { ...CONFIG, configurable: { thread_id: '1' } });
    const asked: Interrupt[] | undefined = Object(state).__interrupt__;
    if (asked === undefined) return state;
    return finish(new Command({ resume: Object.fromEntries(asked.map((each) => [each.id, answerTo(each)])) }));
  };
  return { result: comparable(await finish(INPUT)), effects: effects.sort() };
}

type Review = (stage: Stage, id: string, key: string) => Promise<unknown>;

async function runOnMuster(program: Program, review: Review, needsReview?: () => boolean) {
  const effects: string[] = [];
  const stage = await Stage.open();
  const { client } = stage;
  try {
    const options = { config: CONFIG, retry: { base_ms: 1 }, prices: { Scripted: { input: 1, output: 1 } } };
    await stage.start(graphCapability('agent', build(program, effects, needsReview), options));
    const { id } = await client.submit('agent', INPUT);
    const decideOne = async () => {
      const { status } = (await client.task(id))!;
      const [waiting] = status === 'suspended' ? await client.approvals() : [];
      const key = waiting?.approvals.at(-1);
      if (key !== undefined) await (key.startsWith('wait') ? approve : review)(stage, id, key);
      return status;
    };
    await eventually(decideOne, (status) => status === 'completed' || status === 'dead', { everyMs: 2 });
    const { output, error } = await client.outcome(id);
    return { result: error ?? comparable(output), effects: effects.sort() };
  } finally {
    await stage.close();
  }
}

const approve: Review = ({ client }, id, key) => client.approve(id, { key });
const refuse: Review = ({ client }, id, key) => client.refuse(id, { key, reason: 'no' });

/** A middleware around a tool makes its error end the agent, unless another handles it. */
const finishes = ({ rounds, review, middleware }: Program): boolean =>
  review === 'batched' || middleware.includes('tool retry') || !rounds.flat().includes('breaks');

/** LangChain refuses the other combination. */
const isValid = ({ version, review }: Program): boolean => version === 'v2' || review === 'batched';

it.each(['Muster', 'a node'] as const)(
  'version v1, invoked by %s, repeats no call beside a wait',
  async (invokedBy) => {
    const rounds = [['works', 'waits', 'breaks']];
    const program: Program = { rounds, middleware: [], review: 'batched', approves: true, version: 'v1', invokedBy };
    expect(await runOnMuster(program, approve)).toEqual(await runAlone(program));
  },
  60_000,
);

it.each(['Muster', 'a tool'] as const)(
  'version v1, invoked by %s, repeats no call beside a failure',
  async (invokedBy) => {
    const rounds = [['works', 'breaks']];
    const program: Program = {
      rounds,
      middleware: ['wrapper'],
      review: 'batched',
      approves: true,
      version: 'v1',
      invokedBy,
    };
    const { effects } = await runOnMuster(program, approve);
    expect(effects.filter((effect) => effect.startsWith('breaks')).length).toBeGreaterThan(1);
    expect(effects.filter((effect) => effect.startsWith('works'))).toHaveLength(1);
  },
  60_000,
);

it.each(['Muster', 'a node', 'a tool'] as const)(
  'an agent that is invoked by %s does not take a suspension for the result of its tool',
  async (invokedBy) => {
    const rounds = [['waits'], ['works']];
    const program: Program = { rounds, middleware: [], review: 'batched', approves: true, invokedBy };
    expect(await runOnMuster(program, approve)).toEqual(await runAlone(program));
  },
  60_000,
);

it('equals LangChain for generated agents', async () => {
  const calls = fc.array(fc.constantFrom(...TOOLS), { minLength: 1, maxLength: 3 });
  const programs: fc.Arbitrary<Program> = fc.record({
    rounds: fc.array(calls, { minLength: 1, maxLength: 3 }),
    middleware: fc.shuffledSubarray(Object.keys(MIDDLEWARE).filter((name) => name !== 'wrapper')),
    review: fc.constantFrom('batched', 'per_call'),
    approves: fc.boolean(),
    version: fc.constantFrom('v1', 'v2'),
  });
  const property = fc.property(programs.filter(isValid).filter(finishes), async (program) => {
    expect(await runOnMuster(program, program.approves ? approve : refuse)).toEqual(await runAlone(program));
  });
  await fc.assert(property, { numRuns: caseCount(60), endOnFailure: true });
}, 300_000);

describe.each(['batched', 'per_call'] as const)('a %s review that no longer applies', (review) => {
  const data = review === 'batched' ? { decisions: [{ type: 'reject' }] } : { type: 'reject' };
  it.each<[string, Review]>([
    ['a refusal', refuse],
    ['data that rejects it', ({ client }, id, key) => client.approve(id, { key, data })],
  ])(
    'runs no call after %s',
    async (_, decide) => {
      let needsReview = true;
      const changeAndDecide: Review = (...given) => {
        needsReview = false;
        return decide(...given);
      };
      const program = { rounds: [['pays']], middleware: [], review, approves: false };
      const outcome = await runOnMuster(program, changeAndDecide, () => needsReview);
      expect(outcome).toMatchObject({ result: { code: 'GRAPH_CHANGED' }, effects: ['model 0'] });
    },
    60_000,
  );
});
