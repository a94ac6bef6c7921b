// Pattern validation, and the behavior of the built-in patterns.

import { agent } from '../../../../src/app/agent/define.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { digestOf } from '../../../../src/base/json/digest.js';
import { findPath, readYaml, type Yaml } from '../../../../src/base/json/yaml.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { checkPattern } from '../../../../src/modules/automation/patterns/check.js';
import { patternNames, patternOf } from '../../../../src/modules/automation/patterns/files.js';
import { patterns } from '../../../../src/modules/automation/patterns/offer.js';
import { fill } from '../../../../src/modules/automation/patterns/template.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../../support/eventually.js';

it('fills templates with values and strings, and never reads missing properties', () => {
  const scope = { input: { n: 1, list: [{ a: 'ü' }], no: false }, steps: {} };
  const given = ['${input.n}', 'n is ${input.n}', '${input.list.0.a}', '${input.constructor}', '${!input.no}'];
  expect(fill(given, scope)).toEqual([1, 'n is 1', 'ü', null, true]);
  expect(fill({ a: '${steps.x ?? input.n}', b: "${input.list.0.a == 'ü'}" }, scope)).toEqual({ a: 1, b: true });
  const long = ['${steps.x ?? 12345678901234567890}', '${id == 12345678901234567890}', '${steps.x ?? 0.1}'];
  expect(fill(long, { id: '12345678901234567890' })).toEqual(['12345678901234567890', true, 0.1]);
});

// A run's input holds the whole definition, descriptions included. After any change to it, a request that is repeated
// with its idempotency key across an upgrade fails with IDEMPOTENCY_CONFLICT.
it.each([
  ['majority_vote', 'Uy3sTl23-KRhm2NO4wOjbV'],
  ['parallel_implementation', '-wyD7KSRxcaGkUb2Hkl1dY'],
  ['parallel_investigation', 's7srBjy9NNR3XrHI4Wi2Go'],
  ['phases', 'mOZlvas5CKPCH67iWaZriQ'],
  ['progressive_refinement', 'VjbHEmOj_wjxoihZTrbUCq'],
  ['review_feedback_loop', 'g9QBXwj2BVBrj0pUtcUFvY'],
])('the built-in pattern %s keeps its released definition', (name, digest) => {
  expect(digestOf(patternOf(name))).toBe(digest);
});

describe('rejects', () => {
  const ask = { task: 'ask' };
  it.each([
    ['a cycle', { a: { ...ask, after: ['b'] }, b: { ...ask, after: ['a'] } }, 'form a dependency cycle: a -> b -> a'],
    ['an unknown step', { a: { ...ask, after: ['z'] } }, "depends on 'z'"],
    [
      'a result that is not there yet',
      { a: { ...ask, input: '${steps.b}' }, b: ask },
      "step 'b' has not finished at this point",
    ],
    ['one that runs beside it', { a: ask, b: { ...ask, after: [], input: '${steps.a}' } }, "step 'a' has not finished"],
    ['a step that does nothing', { a: {} }, 'it needs exactly one of task'],
    ['a field of another kind', { a: { value: 1, each: '${input.x}' } }, 'it applies only to steps with task'],
    ['a template that is none', { a: { value: '${process.exit()}' } }, 'is not a valid template'],
    ['a loop without an end', { a: { repeat: { until: '${steps.b}', steps: { b: ask } } } }, 'most'],
    ['a condition that is always true', { a: { ...ask, when: 'steps.b.approved' } }, 'is always true'],
    ['a gate that never closes', { a: { gate: { ready: 'steps.b.approved' } } }, 'is always true'],
    [
      'operators between the templates of a gate',
      { a: { gate: { built: '${input.a}', tested: '${input.b} && ${input.c}' } } },
      'is always true',
    ],
    ['a comparison outside a template', { a: { gate: { a: '${input.a}', b: "${input.b} == 'ok'" } } }, 'always true'],
    ['an item in a condition', { a: { ...ask, each: '${input.x}', when: '${!item.safe}' } }, "'item' exists only in"],
    ['an item in its own list', { a: { ...ask, each: '${item}' } }, "'item' exists only in"],
    ['a field of an approval', { a: { approval: 'Go?' }, b: { value: '${steps.a.ok}' } }, "'steps.a' has no fields"],
    ['a field of a list', { a: { ...ask, each: '${input.x}' }, b: { value: '${steps.a.ok}' } }, "'steps.a' is a list"],
    [
      'a misspelled field of a vote',
      { a: { vote: 'Go?', voters: ['ann'] }, b: { value: '${steps.a.decison}' } },
      'decision',
    ],
    ['a number among names', { backup: ask, 2025: ask }, "name it 'step-2025'"],
    ['a shell variable', { a: { value: 'echo ${HOME}' } }, "write ${'$'}{"],
    ['a dollar sign as a condition', { a: { ...ask, when: "${'$'}" } }, 'is always true'],
    ['no steps', {}, 'there must be 1 to 200 steps'],
  ])('%s', (_, steps, why) => expect(() => checkPattern({ pattern: 'p', steps })).toThrow(why));
});

describe('a condition on a decision', () => {
  const decisions = { vote: { vote: 'Go?', voters: ['ann'] }, ok: { approval: 'Go?' } };
  const checks = (condition: string) =>
    [
      { task: 'ship', when: condition },
      { gate: { go: condition } },
      { repeat: { most: 2, until: condition, steps: { ship: { task: 'ship' } } } },
    ].map((next) => () => checkPattern({ pattern: 'p', steps: { ...decisions, next } }));

  it.each([
    ['${steps.vote}', "decision == 'approved'"],
    ['${steps.vote.decision}', "decision == 'approved'"],
    ['${!steps.vote.decision}', "decision == 'approved'"],
    ["${steps.vote.decision != 'denied'}", 'is one of "approved", "rejected", "expired"'],
    ['${steps.vote.decision != false}', 'is one of'],
    ["${steps.ok != 'rejected'}", 'is one of true, false'],
    ["${steps.ok == 'true'}", 'is one of true, false'],
  ])('is rejected if a refusal cannot change it: %s', (condition, why) => {
    for (const check of checks(condition)) expect(check).toThrow(why);
  });

  it.each(["${steps.vote.decision == 'approved'}", '${steps.ok}', '${steps.ok != false}', '${steps.ok == null}'])(
    'is accepted: %s',
    (condition) => {
      for (const check of checks(condition)) expect(check).not.toThrow();
    },
  );

  it('can test whether a vote has taken place', () => {
    const next = { task: 'revise', when: '${steps.vote}' };
    const repeat = { most: 2, until: 'false', steps: { next, vote: decisions.vote } };
    for (const steps of [{ vote: { ...decisions.vote, when: '${input.asks}' }, next }, { loop: { repeat } }])
      expect(() => checkPattern({ pattern: 'p', steps })).not.toThrow();
  });

  it('is accepted in a gate that also returns the whole vote', () => {
    const gate = { go: "${steps.vote.decision == 'approved'}", vote: '${steps.vote}' };
    expect(() => checkPattern({ pattern: 'p', steps: { ...decisions, next: { gate } } })).not.toThrow();
  });
});

it('rejects comparing a boolean input with a string', () => {
  const steps = { clean: { task: 'delete', when: "${input.dry_run != 'true'}" } };
  expect(() => checkPattern({ pattern: 'p', input: { dry_run: 'bool' }, steps })).toThrow('is never "true"');
});

it('rejects an input field that is neither declared nor passed', () => {
  const reading = (input: object) => ({ pattern: 'p', input, steps: { a: { value: '${input.dryrun}' } } });
  const properties = { dry_run: { type: 'boolean' } };
  for (const input of [{ dry_run: 'bool' }, { properties }])
    expect(() => checkPattern(reading(input))).toThrow("'input' has only these fields: dry_run");
  for (const input of [{}, { properties, additionalProperties: true }, { properties, required: ['dryrun'] }])
    expect(() => checkPattern(reading(input))).not.toThrow();
  expect(() => checkPattern(reading({ dry_run: 'bool' }), { input: { dryrun: true } })).not.toThrow();
});

it('accepts numbered steps only in ascending order', () => {
  const check = (names: readonly number[]) => () => {
    const text = `pattern: p\nsteps:\n${names.map((name) => `  ${name}: { task: ask }\n`).join('')}`;
    checkPattern((readYaml(text) as Yaml).value, { offsetOf: (path) => findPath(text, path) });
  };
  expect(check([1, 2, 10])).not.toThrow();
  expect(check([2025, 2024])).toThrow('does not keep its position');
});

it('writes a literal template with an escaped dollar sign, and keeps a dollar sign before a template', () => {
  expect(fill("echo ${'$'}{HOME} $${input.price}", { input: { price: 5 } })).toBe('echo ${HOME} $5');
});

describe('the built-in patterns', () => {
  let client: Client;
  let stop: () => Promise<void>;
  const asked: unknown[] = [];
  let answers = 0;
  const answering = (name: string, answer: (input: Record<string, unknown>) => unknown) =>
    capability(name).handle((input) => {
      asked.push(input);
      return answer(input as never) as never;
    });
  beforeAll(async () => {
    client = await connect({ memory: true });
    const running = await agent('ops', [
      patterns(),
      answering('write', ({ task, approach = '', review }) => `${task}${approach}${review ? '!' : ''}`),
      answering('review', ({ draft }) => ({ approved: String(draft).endsWith('!') })),
      answering('choose', ({ results }) => (results as string[]).at(-1)),
      answering('count', () => 42),
      capability('rare', { retry: { max_attempts: 1 } }).handle(() => {
        if (answers++ > 0) throw new Error('no idea');
        return 'yes';
      }),
      answering('look', ({ focus, session_id }) => `${focus} in ${session_id === undefined ? 'nothing' : 'a session'}`),
      answering('refine', ({ task, result = task }) => `${result}+`),
      answering('plan', () => ({ plan: ['a'] })),
      answering('build', ({ plan }) => ({ artifact: plan })),
      answering('check', () => ({ passed: false })),
    ]).start(client);
    stop = async () => {
      await running.stop();
      await client.close();
    };
  });
  afterAll(() => stop());

  const run = async (name: string, input: object) =>
    client.result(await client.submit('run-pattern', { pattern: patternOf(name), input }));

  it('are all covered by these tests', () =>
    expect(patternNames()).toEqual([
      'majority_vote',
      'parallel_implementation',
      'parallel_investigation',
      'phases',
      'progressive_refinement',
      'review_feedback_loop',
    ]));

  it('parallel_implementation', async () =>
    expect(await run('parallel_implementation', { task: 'a', implement: 'write', choose: 'choose' })).toBe('a3'));

  it('review_feedback_loop', async () =>
    expect(await run('review_feedback_loop', { task: 'b', write: 'write', review: 'review' })).toEqual({
      approved: true,
      rounds: 2,
      result: 'b!',
      review: { approved: true },
    }));

  it('majority_vote', async () =>
    expect(await run('majority_vote', { question: '6 * 7', answer: 'count', agents: ['ops', null] })).toEqual({
      decision: 42,
      answers: [42, 42],
    }));

  it('majority_vote when most voters fail', async () =>
    expect(await run('majority_vote', { question: 'x', answer: 'rare', agents: [null, null, null] })).toMatchObject({
      decision: null,
    }));

  it('parallel_investigation', async () => {
    const input = { topic: 'slow', focuses: ['logs', 'disk'], investigate: 'look', summarise: 'choose' };
    expect(await run('parallel_investigation', input)).toBe('disk in a session');
    expect((await client.sessions.list())[0]).toMatchObject({ topic: 'slow' });
  });

  it('progressive_refinement', async () =>
    expect(
      await run('progressive_refinement', { task: 'c', draft: 'refine', improve: 'refine', polish: 'refine' }),
    ).toBe('c+++'));

  it('phases with a last gate that stays closed', async () =>
    expect(run('phases', { task: 'd', plan: 'plan', build: 'build', check: 'check' })).rejects.toThrow(
      "Gate 'checked' is closed because these are missing: passed",
    ));

  it('keep a gate with an empty list closed, and show what a person must approve', async () => {
    const steps = {
      ask: { approval: 'Deploy ${input.version}' },
      files: { value: [], after: ['ask'] },
      open: { gate: { files: '${steps.files}', label: 'Files of ${input.version}' } },
    };
    const pattern = { pattern: 'gated', steps };
    const task = await client.submit('run-pattern', { pattern, input: { version: 7 } });
    const [asking] = await eventually(
      () => client.approvals(),
      (waiting) => waiting.length > 0,
    );
    expect(asking).toMatchObject({ task: task.id, approvals: ['ask'], questions: { ask: 'Deploy 7' } });
    await eventually(
      () => client.approve(task, { key: 'ask' }),
      (isApproved) => isApproved,
    );
    await expect(client.result(task)).rejects.toThrow("Gate 'open' is closed because these are missing: files");
  });

  it('parse a block condition with a trailing newline, and a condition with several templates', async () => {
    const steps = {
      none: { value: '' },
      review: { value: { approved: false, text: 'x'.repeat(70_000) } },
      release: { when: '${steps.review.approved}\n', task: 'refine' },
      note: { when: '${steps.none}${steps.none}', task: 'refine' },
      both: { when: '${steps.review.approved}${steps.review.approved}', task: 'refine' },
      // Regardless of the question's length.
      ask: { approval: '${steps.review.text}' },
    };
    const output = ['${steps.release}', '${steps.note}', '${steps.both}', '${steps.ask}'];
    const task = await client.submit('run-pattern', { pattern: { pattern: 'blocks', steps, output } });
    const asking = await eventually(
      async () => (await client.approvals()).find((one) => one.task === task.id),
      (one) => one !== undefined,
    );
    expect(asking?.questions).toEqual({ ask: 'x'.repeat(70_000) });
    await eventually(
      () => client.approve(task, { key: 'ask' }),
      (isApproved) => isApproved,
    );
    expect(await client.result(task)).toEqual([null, null, null, true]);
  });

  it.each([
    ['a merge of no list', { merge: 'union', of: '${input.none}' }, "'of' must be a list, but is null"],
    ['a task without a capability', { task: '${input.none}' }, "'task' must be a capability name, but is null"],
    ['too many items', { task: 'count', each: '${input.many}' }, "'each' has 1001 items, but the limit is 1000"],
  ])('reject %s', async (_, step, why) => {
    const pattern = { pattern: 'wrong', input: { none: 'list?', many: 'list' }, steps: { one: step } };
    const task = await client.submit('run-pattern', { pattern, input: { many: Array(1001).fill(1) } });
    await expect(client.result(task, { timeoutMs: 3000 })).rejects.toThrow(`Step 'one' is not valid: ${why}`);
  });

  it.each([
    ['stop if nothing reads the answer', {}, { status: 'dead', error: { code: 'GATE_CLOSED' } }],
    ['continue if a step reads it', { when: '${!steps.ok}' }, { status: 'completed', output: 'next' }],
  ])('after a refusal, %s', async (_, condition, outcome) => {
    const steps = { ok: { approval: 'Release?' }, next: { value: 'next', ...condition } };
    const task = await client.submit('run-pattern', { pattern: { pattern: 'release', steps } });
    await eventually(
      () => client.refuse(task, { reason: 'not today' }),
      (isRefused) => isRefused,
    );
    expect(await client.outcome(task)).toMatchObject(outcome);
  });

  it('show an object as the question of an approval, and continue once it is approved', async () => {
    const steps = {
      plan: { value: { hosts: ['a', 'ü'] } },
      ok: { approval: '${steps.plan}' },
      next: { value: 'next' },
    };
    const task = await client.submit('run-pattern', { pattern: { pattern: 'release', steps } });
    const [waiting] = await eventually(
      () => client.approvals(),
      (found) => found.length > 0,
    );
    expect(waiting).toMatchObject({ questions: { ok: '{"hosts":["a","ü"]}' } });
    await client.approve(task);
    expect(await client.result(task)).toBe('next');
  });

  it('stop after a rejected vote that nothing reads', async () => {
    const steps = { ok: { vote: 'Release?', voters: [client.identity] }, next: { value: 'next' } };
    const task = await client.submit('run-pattern', { pattern: { pattern: 'release', steps } });
    const [open] = await eventually(
      () => client.votes.waiting(),
      (waiting) => waiting.length > 0,
    );
    await client.votes.cast(open!.id, { choice: 'no' });
    await expect(client.result(task)).rejects.toThrow("Gate 'ok' is closed");
  });

  it('reject a pattern again when its dead letter is replayed', async () => {
    const steps = { clean: { task: 'count', each: '${input.hosts}', when: '${!item.protected}' } };
    const task = await client.submit('run-pattern', { pattern: { pattern: 'p', steps }, input: { hosts: [{}] } });
    await expect(client.result(task)).rejects.toThrow("'item' exists only in");
    await (await DeadLetters.of(client.instance)).replay({ filter: { ids: [task.id], unreadable: false } });
    await expect(client.result(task)).rejects.toThrow("'item' exists only in");
    expect((await client.task(task.id))?.attempt).toBe(2);
  });

  it('reject invalid input', async () =>
    expect(run('phases', { task: 'd' })).rejects.toThrow("must have required property 'plan'"));
});

it('resumes a pattern that an earlier version started and this version would reject', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  // Starts the task and exits before any step, like an agent that is being replaced.
  const earlier = await agent(
    'earlier',
    workflow('run-pattern', (_, flow) => flow.event('go')),
  ).start(client);
  const steps = { open: { gate: { ok: 'false' } }, note: { when: 'always', value: 'noted' } };
  const task = await client.submit('run-pattern', { pattern: { pattern: 'old', steps } });
  await eventually(
    async () => (await client.task(task.id))?.status,
    (status) => status === 'suspended',
  );
  await earlier.stop();
  const present = await agent('present', patterns()).start(client);
  await client.workflows.send(task, 'go');
  expect(await client.result(task, { timeoutMs: 20_000 })).toBe('noted');
  await expect(
    client.result(await client.submit('run-pattern', { pattern: { pattern: 'new', steps } })),
  ).rejects.toThrow('is always true');
  await present.stop();
  await client.close();
});
