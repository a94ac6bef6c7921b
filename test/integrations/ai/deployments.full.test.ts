// Generated tool loops are interrupted anywhere, and resume with edited code. No effect repeats, and no call receives
// the answer to another question. A task that is deferred instead continues when the edit is rolled back.

import { generateText, stepCountIs, streamText, type ToolSet, tool } from 'ai';
import * as fc from 'fast-check';
import { type Context, capability, type Flow, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { z } from 'zod';
import { delay, HOUR, offer, result, stopAgents, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { caseCount } from '../../support/seeds.js';
import { interrupt, scripted } from './scripted.js';

useManualWorld();

/** The instructions name the customer, so two calls may differ in nothing else. */
interface Call {
  readonly customer: string;
  readonly topic: string;
  /** The refunds that the model wants to pay, two in each round. */
  readonly refunds: number;
  readonly streams: boolean;
}

interface Program {
  readonly calls: readonly Call[];
  readonly isConcurrent: boolean;
  readonly maxRounds: number;
  readonly instructions?: string;
  readonly question?: string;
  readonly modelId?: string;
  readonly name?: string;
  readonly temperature?: number;
  readonly toolName?: string;
  readonly fields?: z.ZodRawShape;
  readonly returnsObject?: boolean;
  readonly copiesTools?: boolean;
  readonly hasFirstStep?: boolean;
  readonly hasKeys?: boolean;
  /** The instructions differ in every execution. */
  readonly varies?: boolean;
}

let ids = 0;
const inserted = (like: Call, changes: Partial<Call>): Call => ({ ...like, customer: 'new', ...changes });

/** These never defer a task whose calls have keys. */
const HARMLESS = {
  instructions: (p) => ({ ...p, instructions: 'Be polite.' }),
  model: (p) => ({ ...p, modelId: 'gpt-4o-mini' }),
  temperature: (p) => ({ ...p, temperature: 0.2 }),
  optionalField: (p) => ({ ...p, fields: { note: z.string().optional() } }),
  generatedDefault: (p) => ({ ...p, fields: { id: z.number().default(() => ++ids) } }),
  output: (p) => ({ ...p, returnsObject: true }),
} satisfies Record<string, (program: Program) => Program>;

const EDITS = {
  ...HARMLESS,
  requiredField: (p) => ({ ...p, fields: { reason: z.string() } }),
  renamedTool: (p) => ({ ...p, toolName: 'payBack' }),
  renamedInCopy: (p) => ({ ...p, toolName: 'payBack', copiesTools: true }),
  question: (p) => ({ ...p, question: 'Please help.' }),
  insertedCall: (p) => ({ ...p, calls: [inserted(p.calls[0]!, { topic: 'other' }), ...p.calls] }),
  insertedTwin: (p) => ({ ...p, calls: [inserted(p.calls[0]!, { refunds: 0 }), ...p.calls] }),
  removedCall: (p) => ({ ...p, calls: p.calls.length > 1 ? p.calls.slice(1) : p.calls }),
  reorderedCalls: (p) => ({ ...p, calls: p.calls.toReversed() }),
  reorderedAndReworded: (p) => ({ ...p, calls: p.calls.toReversed(), instructions: 'Be polite.' }),
  name: (p) => ({ ...p, name: 'main' }),
  insertedStep: (p) => ({ ...p, hasFirstStep: true }),
  insertedStepAndQuestion: (p) => ({ ...p, hasFirstStep: true, question: 'Please help.' }),
  insertedStepAndInstructions: (p) => ({ ...p, hasFirstStep: true, instructions: 'Be polite.' }),
  moreRounds: (p) => ({ ...p, maxRounds: 10 }),
} satisfies Record<string, (program: Program) => Program>;

/** `work`: called before each model call and payment. */
function run(program: Program, ai: Pick<Durable, 'model' | 'tools'>, paid: string[], work: () => Promise<void>) {
  const { calls, instructions = '', question = '', modelId = 'gpt-4o', toolName = 'refund', fields } = program;
  // Like a real model, it pays again whatever the prompt does not show as paid.
  const model = scripted(async ({ question, results }, { prompt, tools = [] }) => {
    await work();
    const [customer, refunds] = String(prompt[0]!.content).split(' ');
    const about = `${customer}/${question.split(' ')[0]}`;
    const orders = Array.from({ length: Number(refunds) }, (_, i) => `${about}#${i}`);
    const open = orders.filter((order) => !results.includes(`paid ${order}`));
    if (open.length === 0) return `${about}: ${orders.length} paid`;
    const reason = JSON.stringify(tools).includes('reason') && { reason: 'broken' };
    return open.slice(0, 2).map((order) => [tools[0]!.name, { order, ...reason }]);
  });
  const refund = tool({
    inputSchema: z.object({ order: z.string(), ...fields }),
    async execute({ order }): Promise<unknown> {
      await work();
      paid.push(order);
      return program.returnsObject ? { order } : `paid ${order}`;
    },
    ...(program.returnsObject && {
      toModelOutput: ({ output }) => ({ type: 'text', value: `paid ${Object(output).order}` }),
    }),
  });
  const ask = async ({ customer, topic, refunds, streams }: Call): Promise<string> => {
    const tools: ToolSet = ai.tools(refunds > 0 ? { [toolName]: refund } : {});
    const settings = {
      model: ai.model({ ...model, modelId }, { name: program.name, key: program.hasKeys ? customer : undefined }),
      tools: program.copiesTools ? { ...tools } : tools,
      stopWhen: stepCountIs(program.maxRounds),
      temperature: program.temperature,
      system: `${customer} ${refunds} ${instructions}${program.varies ? ++ids : ''}`,
      prompt: `${topic} ${question}`,
      onError: () => undefined,
    };
    return streams ? streamText(settings).text : (await generateText(settings)).text;
  };
  if (program.isConcurrent) return Promise.all(calls.map(ask));
  return calls.reduce(async (texts, call) => [...(await texts), await ask(call)], Promise.resolve<string[]>([]));
}

const PLAIN = { model: (model: unknown) => model, tools: (tools: unknown) => tools } as never;
const call = fc.record({ topic: fc.constantFrom('a', 'b', 'c'), refunds: fc.nat(3), streams: fc.boolean() });
const plan = fc.record({
  host: fc.constantFrom('workflow', 'handler'),
  program: fc.record({
    calls: fc
      .array(call, { minLength: 1, maxLength: 3 })
      .map((calls) => calls.map((each, i) => ({ ...each, customer: `c${i}` }))),
    isConcurrent: fc.boolean(),
    maxRounds: fc.constantFrom(10, 10, 10, 1),
  }),
  edit: fc.constantFrom(undefined, ...(Object.keys(EDITS) as (keyof typeof EDITS)[])),
  /** The call that is interrupted. If there are fewer, the code changes while the task waits for an approval. */
  deployAt: fc.integer({ min: 1, max: 14 }),
});

/** Plans that few seeds generate. `refunds`: of a call about each topic. */
const RARE = (
  [
    ['handler', 'instructions', 3, false, 'cc', [0, 1]],
    ['workflow', 'reorderedCalls', 2, false, 'cc', [1, 2]],
    ['handler', 'removedCall', 3, false, 'cc', [1, 2]],
    ['workflow', 'generatedDefault', 1, false, 'a', [1]],
    ['workflow', 'name', 13, false, 'cc', [0, 1]],
    ['workflow', 'name', 1, true, 'ca', [1, 1]],
    ['workflow', 'insertedStepAndQuestion', 1, true, 'cba', [1, 0, 3]],
  ] as const
).map(([host, edit, deployAt, isConcurrent, topics, refunds]) => {
  const calls = refunds.map((refunds, i) => ({ topic: topics[i], refunds, streams: false, customer: `c${i}` }));
  return [{ host, edit, deployAt, program: { calls, isConcurrent, maxRounds: 10 } }];
}) as never;

it.each(['none', 'given', 'added'] as const)(
  'repeats no effect and confuses no answers, wherever the code changes (keys: %s)',
  async (keys) => {
    let runs = 0;
    const seen = { deferred: 0, continued: 0 };
    const property = fc.property(plan, async ({ host: drawnHost, program: drawn, edit, deployAt }) => {
      // A handler that resumes after a conversation with tools needs keys.
      const host = keys === 'given' ? drawnHost : 'workflow';
      const program: Program = { ...drawn, hasKeys: keys === 'given', varies: keys === 'given' };
      const [paidByPlainSdk, paid, undone]: [string[], string[], string[]] = [[], [], []];
      const plain = await run(program, PLAIN, paidByPlainSdk, async () => undefined);
      const edited: Program = { ...(edit === undefined ? program : EDITS[edit](program)), hasKeys: keys !== 'none' };
      let [deployed, begun]: [Program, number] = [program, 0];

      const code = async (context: Context, flow?: Flow) => {
        const current = deployed;
        await flow?.step('reserve', () => null, { undo: () => undone.push('reserve') });
        if (current.hasFirstStep) await flow?.step('inserted', () => null);
        const texts = await run(current, durable(flow ?? context), paid, async () => {
          if (++begun === deployAt) {
            // Lets the results of the other calls be stored.
            await delay(1);
            deployed = edited;
            interrupt(context);
          }
          context.signal.throwIfAborted();
        });
        await (flow ?? context).approval('send');
        return texts;
      };
      const name = `support-${++runs}`;
      const offered =
        host === 'workflow'
          ? workflow(name, (_, flow) => code(flow.context, flow))
          : capability(name).handle((_, context) => code(context));
      await offer(offered);
      const { id } = await world.client.submit(name, {});
      await world.advance(60_000);
      [deployed, begun] = [edited, deployAt];
      // A handler waits in memory, and so runs the edited code only in another agent.
      if (host === 'handler') await stopAgents().then(() => offer(offered));
      await world.until(world.client.approve(id));
      await world.advance(60_000);

      const { status, error } = (await world.until(world.client.task(id)))!;
      if (status !== 'completed') {
        expect(['PROMPT_CHANGED', 'WORKFLOW_HELD']).toContain(error?.code);
        if (keys === 'given') expect([...Object.keys(HARMLESS), 'question']).not.toContain(edit);
        expect(edit).toBeDefined();
        // Its request differs in every replay, so no rollback fits what it has recorded. Only the key in the error does.
        if (edit === 'generatedDefault' && keys === 'none') {
          expect([error?.message, paid, undone]).toEqual([expect.stringContaining('key'), [...new Set(paid)], []]);
          await world.until(world.client.cancel(id));
          return void (await stopAgents());
        }
        deployed = program;
        await world.advance(HOUR / 6);
        await world.until(world.client.approve(id));
      }
      seen[status === 'completed' ? 'continued' : 'deferred'] += 1;
      const texts = (await result(id)) as string[];
      await stopAgents();

      expect(undone).toEqual([]);
      expect(paid).toEqual([...new Set(paid)]);
      if (deployed === program) {
        expect(texts).toEqual(plain);
        expect(paid).toEqual(expect.arrayContaining(paidByPlainSdk));
        return;
      }
      for (const [i, { customer, topic, refunds }] of edited.calls.entries()) {
        const mayBeCutOff = refunds > 0 && edited.maxRounds === 1;
        expect([`${customer}/${topic}: ${refunds} paid`, ...(mayBeCutOff ? [''] : [])]).toContain(texts[i]);
      }
    });
    await fc.assert(property, { numRuns: caseCount(60), examples: RARE });
    expect(Math.min(seen.deferred, seen.continued)).toBeGreaterThan(0);
  },
);
