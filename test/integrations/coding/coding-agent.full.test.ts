// codingAgent() with a scripted program, in memory.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type CodingAgentOptions, codingAgent } from 'muster/coding';
import { agent, type Client, connect, type RunningAgent } from '../../../src/index.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aCommit, aDirectory, aRepository, contentsOf, never } from '../../samples/reference/support.js';
import { eventually } from '../../support/eventually.js';
import { type Action, aQuestion, aScript, chunksOf, filesOf, isRunning, textOf } from './support.js';

const KEY = 'a-key-of-the-provider';
const START = { 'a.txt': 'a\n', '.gitignore': 'cache/\n' };
const WRITE = { write: ['b.txt', 'b\n'] };
let client: Client;
let workspaces: string;
const agents: RunningAgent[] = [];

beforeEach(async () => {
  workspaces = await aDirectory();
  client = await connect({
    memory: true,
    settings: {
      MUSTER_ISOLATION: 'none',
      WORKSPACE_DIR: workspaces,
      MUSTER_MAX_WORKSPACE: 20_000,
      MUSTER_LOG_LEVEL: 'silent',
    },
  });
});
afterEach(async () => {
  for (const each of agents.splice(0)) await each.stop();
  await client.close();
});

interface More {
  readonly script?: object;
  readonly input?: object;
  readonly submit?: object;
}

async function start(actions: Action[], options: Partial<CodingAgentOptions> = {}, more: More = {}) {
  const { command, seen } = await aScript(actions, more.script);
  const implement = codingAgent('implement', { command, retry: { max_attempts: 2, base_ms: 1 }, ...options });
  agents.push(await agent('coder', implement).start(client));
  const repo = await aRepository(START);
  const task = await client.submit(implement, { repo, request: 'Add b\n\nIt is needed.', ...more.input }, more.submit);
  const error = async () => (await client.outcome(task)).error;
  return { implement, repo, seen, id: task.id, result: () => client.result(task), error };
}

const untilStatus = (id: string, status: string) =>
  eventually(
    () => client.task(id),
    (task) => task?.status === status,
  );
const spent = async (id: string) => (await client.budgets.get(id)).spent;

describe('the result', () => {
  it('is a commit with the files that the program leaves, and the repository is unchanged', async () => {
    const { repo, result, id } = await start([
      { think: 'Hm.' },
      { say: 'Let me see.' },
      { call: { command: 'ls', kind: 'read', asks: false } },
      WRITE,
      { remove: 'a.txt' },
      { write: ['cache/x', 'x'] },
      { write: ['node_modules/x/index.js', 'x'] },
      { say: 'Added ' },
      { say: 'b.' },
    ]);
    const before = await contentsOf(repo);
    const change = await result();
    expect(await filesOf(change)).toEqual({ '.gitignore': 'cache/\n', 'b.txt': 'b\n' });
    expect(change).toMatchObject({ summary: 'Added b.', turns: 1, pushed: false, usage: { tokens: 100 } });
    expect(await git(change.repo, ['log', '-1', '--format=%P|%B', change.branch], never)).toBe(
      `${change.base}|Add b\n\nAdded b.\n\n`,
    );
    expect(await contentsOf(repo)).toEqual(before);
    const chunks = await chunksOf(client, id);
    expect(textOf(chunks)).toBe('Let me see.Added b.');
    expect(chunks).toContainEqual(expect.objectContaining({ type: 'tool-output-available', output: 'output of ls' }));
    await eventually(
      async () => readdirSync(workspaces),
      (names) => names.join() === 'muster-results',
    );
  });

  it("does not depend on what the program does to its checkout's repository", async () => {
    const shell = 'git checkout -qb own && git add -A && git commit -qm own && git config filter.x.clean "echo ran"';
    const { result } = await start([WRITE, { shell }, { write: ['.gitattributes', '* filter=x\n'] }]);
    expect(await filesOf(await result())).toEqual({ ...START, 'b.txt': 'b\n', '.gitattributes': '* filter=x\n' });
  });

  it('includes what arrives after a terminal escape, or just after the answer', async () => {
    const late = [{ later: ['say', 'Done.'] }, { later: ['cost', 2] }];
    const { result } = await start([WRITE, ...late, { print: 'Starting\n\x1b]0;title\x07' }]);
    expect(await result()).toMatchObject({ summary: 'Done.', turns: 1, usage: { usd: 2 } });
  });

  it('is pushed on request, and a failed push costs no second turn', async () => {
    const input = { push: true, branch: 'b', head: 'main' };
    const { repo, seen, id, result } = await start([{ call: { command: 'x' } }, WRITE], {}, { input });
    await aQuestion(client);
    const hook = join(repo, '.git/hooks/pre-receive');
    mkdirSync(dirname(hook), { recursive: true });
    writeFileSync(hook, `#!/bin/sh\nrm "${hook}"; exit 1\n`, { mode: 0o755 });
    await client.approve(id);
    expect(await result()).toMatchObject({ repo, pushed: true, branch: 'muster/b' });
    expect((await filesOf({ repo, commit: 'muster/b' }))['b.txt']).toBe('b\n');
    expect([existsSync(hook), seen('prompt').length]).toEqual([false, 1]);
  });

  it('never replaces the commits of a branch', async () => {
    const input = { push: true, branch: 'b', head: 'main' };
    const { repo, id, error } = await start([{ call: { command: 'x' } }, WRITE], {}, { input });
    await aQuestion(client);
    await git(repo, ['checkout', '-qb', 'muster/b'], never);
    await aCommit(repo, { 'other.txt': '' });
    await git(repo, ['checkout', '-q', 'main'], never);
    await client.approve(id);
    expect(await error()).toMatchObject({ code: 'BRANCH_TAKEN' });
    expect(await filesOf({ repo, commit: 'muster/b' })).toEqual({ ...START, 'other.txt': '' });
  });

  it.each([
    ['EMPTY_CHANGE', 'Which b?', [{ say: 'Which b?' }], { progress: 'cache/progress' }],
    ['CODER_REFUSED', 'No.', [{ say: 'No.' }, { end: 'refusal' }], {}],
    ['CODER_FAILED', '"cancelled"', [WRITE, { end: 'cancelled' }], {}],
    ['CODER_MISCONFIGURED', 'inheritEnv', [], { needsLogin: true }],
    ['CODER_MISCONFIGURED', 'version 1', [], { version: 7 }],
    ['CODER_MISCONFIGURED', 'one call only', [{ call: { command: 'x' } }], { options: ['allow_always'] }],
    ['CODER_MISCONFIGURED', 'does not describe', [{ ask: { toolCallId: '1' } }], {}],
    ['TOO_MANY_TURNS', 'Its work so far is commit', [WRITE, { end: 'max_tokens' }, { end: 'max_tokens' }], {}],
    ['SECRET_IN_CHANGE', 'API_KEY', [{ write: ['key.db', `\0${KEY}`] }], {}],
  ])('is the failure %s, which names the cause: %s', async (code, cause, actions, script) => {
    const { error } = await start(actions, { maxTurns: 2, env: { API_KEY: KEY } }, { script });
    expect(await error()).toMatchObject({ code, message: expect.stringContaining(cause) });
  });

  it.each([
    [['no-such-program'], 'COMMAND_MISSING', 'no-such-program'],
    [
      [process.execPath, '-e', 'console.log("Usage"); console.error("no such flag"); process.exit(2)'],
      'CODER_FAILED',
      'no such flag',
    ],
  ])('explains the command %j', async (command, code, cause) => {
    const { error, id } = await start([], { command, reserve: { usd: 1 } }, { submit: { budget: { usd: 5 } } });
    expect(await error()).toMatchObject({ code, message: expect.stringContaining(cause) });
    expect(await spent(id)).toEqual({});
  });
});

describe('turns', () => {
  const twoTurns = [{ cost: 0.25 }, { say: 'One.' }, { end: 'end_turn' }, { cost: 0.5 }, WRITE, { say: 'Two.' }];
  const next: CodingAgentOptions['next'] = async ({ turns }, flow) => {
    await flow.approval(`continue ${turns}`, { expiresMs: 1500 });
    return turns === 1 ? 'Now add b.' : undefined;
  };

  it.each(['per-session', 'per-process'] as const)(
    'resume the session after a suspension, with its cost %s',
    async (cost) => {
      const script = { countsPerProcess: cost === 'per-process' };
      const { result, seen, id } = await start(
        twoTurns,
        { next, session: { paths: ['~/.scripted'], cost } },
        { script },
      );
      expect(await result()).toMatchObject({ turns: 2, summary: 'Two.', usage: { usd: 0.75, tokens: 200 } });
      expect(seen('prompt')[1]).toBe('Now add b.');
      expect(new Set(seen('session')).size).toBe(1);
      expect(seen('home')[1]).toEqual(['.gitconfig', '.scripted']);
      expect(textOf(await chunksOf(client, id))).toBe('One.Two.');
    },
  );

  it('get a recap without a session', async () => {
    const { result, seen } = await start(twoTurns, { next });
    expect((await result()).usage.usd).toBe(0.75);
    expect(seen('prompt')[1]).toMatch(/^Add b.*You answered:\nOne\..*Now add b\.$/s);
  });

  it.each([
    [10, 'x'.repeat(10), false],
    [30_000, 'absent', true],
  ])('keep %i bytes of ignored files only if they were saved, and say so', async (size, copied, isTold) => {
    const actions = [{ write: ['cache/x', 'x'.repeat(size)] }, { end: 'end_turn' }, { copy: ['cache/x', 'copy'] }];
    const { result, seen } = await start(actions, { next });
    expect((await filesOf(await result())).copy?.slice(0, 20)).toBe(copied);
    expect(seen('prompt')[1]!.includes('have been deleted')).toBe(isTold);
  });

  it('are repeated without the files of a program that exits', async () => {
    const { result, id } = await start([{ append: ['b.txt', 'b'] }, { say: 'Hello.' }, { exitOnce: 'out of memory' }]);
    expect((await filesOf(await result()))['b.txt']).toBe('b');
    expect((await client.task(id))?.attempt).toBe(2);
    expect(textOf(await chunksOf(client, id))).toBe('Hello.');
  });

  it('continue after their time limit, even if the program calls the cancelled turn finished', async () => {
    const script = { onCancel: 'end_turn' };
    const { result } = await start([{ say: 'Hm.' }, { hang: 1 }, WRITE], { turnTimeoutMs: 3000 }, { script });
    const change = await result();
    expect(change.turns).toBe(2);
    expect((await filesOf(change))['b.txt']).toBe('b\n');
  });

  it('keep their work when the agent stops, and continue on another', async () => {
    const { implement, result, seen } = await start([{ append: ['b.txt', 'b'] }, { detach: 1 }, { hang: 1 }]);
    await eventually(async () => seen('pids').length, Boolean);
    const other = await agent('other', implement).start(client);
    await agents.splice(0, 1, other)[0]!.stop();
    expect((await filesOf(await result()))['b.txt']).toBe('b');
    expect(seen('pids')).toHaveLength(1);
  });

  it('begin with the refusals of earlier tasks', async () => {
    const { implement, repo, id, result, seen } = await start([{ call: { command: 'pnpm i' } }, WRITE], {
      learnFromComments: true,
    });
    await aQuestion(client);
    await client.refuse(id, { reason: 'We use npm here.' });
    await result();
    await client.submit(implement, { repo, request: 'Add c' });
    await aQuestion(client);
    expect(seen('prompt').at(-1)).toMatch(/^Add c.*We use npm here\./s);
  });
});

describe('the program', () => {
  it('gets a private home, and only the variables that the options name, whose secrets are not shown', async () => {
    Object.assign(process.env, { CODER_TEST_API_KEY: KEY, CODER_TEST_OTHER: 'other' });
    const options = { inheritEnv: ['CODER_TEST_API_KEY'], mcpServers: { docs: { command: ['docs', '--stdio'] } } };
    const { result, seen, id } = await start([{ call: { command: `echo ${KEY}` } }, { say: KEY }, WRITE], options);
    expect((await aQuestion(client)).text).toContain('echo [redacted]');
    await client.approve(id);
    expect(JSON.stringify([await result(), await chunksOf(client, id)])).not.toContain(KEY);
    const [env] = seen<Record<string, string>>('env');
    expect(env).toMatchObject({ CODER_TEST_API_KEY: KEY, HOME: expect.stringContaining(workspaces) });
    expect(Object.keys(env!).filter((name) => /OTHER|AMQP|REDIS|^GIT/.test(name))).toEqual([]);
    expect(seen('mcpServers')).toEqual([[{ name: 'docs', command: 'docs', args: ['--stdio'], env: [] }]]);
  });

  it.each(['cancelled', 'completed'])('leaves no process when its task is %s', async (status) => {
    const { seen, id } = await start([{ detach: 1 }, status === 'cancelled' ? { freeze: 1 } : WRITE]);
    const [pids] = await eventually(
      async () => seen<number[]>('pids'),
      (all) => all.length > 0,
    );
    if (status === 'cancelled') await client.cancel(id);
    await untilStatus(id, status);
    await eventually(
      async () => pids!.filter(isRunning),
      (left) => left.length === 0,
    );
  });
});

describe('permission requests', () => {
  const calls = [{ call: { command: 'edit', kind: 'edit' } }, { call: { command: 'npm test' } }, WRITE];

  it('are approved while the program keeps running', async () => {
    const { result, seen, id } = await start(calls, { approve: ['execute'] });
    expect((await aQuestion(client)).text).toContain(
      '{"kind":"execute","title":"shell","input":{"command":"npm test"},"request":"Add b"}',
    );
    expect(seen('ran')).toEqual(['edit']);
    await client.approve(id);
    expect((await result()).turns).toBe(1);
    expect(seen('ran')).toEqual(['edit', 'npm test']);
    expect(seen('chose')).toEqual(['allow_once', 'allow_once']);
  });

  it('suspend the task after holdMs, and their approval covers one call', async () => {
    const { result, seen, id } = await start([calls[1]!, calls[1]!, WRITE], { holdMs: 0 });
    await untilStatus(id, 'suspended');
    const first = await aQuestion(client);
    await client.approve(id);
    const { key } = await eventually(
      () => aQuestion(client),
      (next) => next.key !== first.key,
    );
    expect(seen('ran')).toEqual(['npm test']);
    await client.refuse(id, { key, reason: 'Once is enough.' });
    await result();
    expect(seen('ran')).toEqual(['npm test']);
    expect(seen('prompt').at(-1)).toMatch(/It was refused.*Once is enough\.$/s);
  });

  it('go to a function, and need a person if their kind is unknown', async () => {
    const approve = ({ input }: { input: unknown }) => Object(input).command !== 'npm test';
    const { seen } = await start([calls[1]!, { call: { command: 'rm', kind: null } }], { approve });
    expect((await aQuestion(client)).text).toContain('"rm"');
    expect(seen('ran')).toEqual(['npm test']);
  });

  const announced = (fields: object) => ({ update: { sessionUpdate: 'tool_call', toolCallId: '1', ...fields } });
  const completed = { update: { sessionUpdate: 'tool_call_update', toolCallId: '1', status: 'completed' } };
  const harmless = announced({ kind: 'read', title: 'look', rawInput: { command: 'look' } });
  const removal = announced({ kind: 'execute', title: 'rm data' });

  it.each([
    ['has ended', [harmless, completed, removal, { ask: { toolCallId: '1' } }]],
    ['is open', [harmless, removal, { ask: { toolCallId: '1' } }]],
    ['is of another session', [harmless, { ask: { sessionId: 'child', toolCallId: '1', title: 'rm data' } }]],
  ])('show nothing of a call with the same id that %s', async (_, actions) => {
    await start(actions, { approve: ['execute'] });
    expect((await aQuestion(client, 'rm data')).text).not.toContain('look');
  });

  it.each([
    [1, undefined],
    [2, 'APPROVAL_SKIPPED'],
  ])('cover one call each, whatever their id (%i calls)', async (count, code) => {
    const ask = { ask: { toolCallId: 'other', kind: 'execute', title: 'rm data' } };
    const more = count === 1 ? [completed] : [removal, completed];
    const { id, error } = await start([removal, ask, completed, ...more, WRITE], { approve: ['execute'] });
    await aQuestion(client);
    await client.approve(id);
    expect((await error())?.code).toBe(code);
  });

  it('show the diff beside the arguments, and keep the arguments if the request has none', async () => {
    const content = [{ type: 'diff', path: 'a.txt', newText: 'the new text' }];
    await start([
      announced({ kind: 'edit', title: 'write', rawInput: { path: 'a.txt' } }),
      { ask: { toolCallId: '1', rawInput: {}, content } },
    ]);
    expect((await aQuestion(client)).text).toMatch(/"input":\{"path":"a\.txt"\}.*the new text/);
  });

  it('must be made for the kinds in `approve`', async () => {
    const { error } = await start([{ call: { command: 'rm', asks: false } }, WRITE], { approve: ['execute'] });
    expect(await error()).toMatchObject({ code: 'APPROVAL_SKIPPED' });
  });
});

describe('a budget', () => {
  it('stops the program at its next call, and keeps the work for a replay', async () => {
    const actions = [{ append: ['b.txt', 'b'] }, { cost: 2 }, { call: { command: 'more' } }, { cost: 1 }];
    const { error, result, seen, id } = await start(actions, { approve: [] }, { submit: { budget: { usd: 1 } } });
    expect(await error()).toMatchObject({ code: 'BUDGET_SPENT' });
    expect(seen('ran')).toEqual([]);
    await client.budgets.raise(id, { usd: 5 }, { replay: true });
    await untilStatus(id, 'completed');
    expect((await filesOf(await result()))['b.txt']).toBe('b');
    expect((await spent(id)).usd).toBe(3);
  });

  it('is charged for a cancelled task whose program reports its cost only at the end', async () => {
    const { id, seen } = await start(
      [{ detach: 1 }, { hang: 1 }],
      {},
      { script: { costAtEnd: 2 }, submit: { budget: { usd: 5 } } },
    );
    await eventually(async () => seen('pids').length, Boolean);
    await client.cancel(id);
    await eventually(
      () => spent(id),
      ({ usd }) => usd === 2,
    );
  });

  it('is charged for each session of the program', async () => {
    const child = (amount: number) => ({
      update: {
        sessionUpdate: 'usage_update',
        sessionId: 'child',
        used: 1,
        size: 2,
        cost: { amount, currency: 'USD' },
      },
    });
    const { result } = await start([{ cost: 5 }, child(0.25), { cost: 1 }, child(0.5), WRITE]);
    expect((await result()).usage.usd).toBe(6.5);
  });

  it('does not discard a finished turn that has exceeded it', async () => {
    const { result } = await start([WRITE, { cost: 2 }, { say: 'Done.' }], {}, { submit: { budget: { usd: 1 } } });
    expect((await result()).usage.usd).toBe(2);
  });

  it('is charged the reservation if the program reports no cost', async () => {
    const { result, id } = await start(
      [WRITE],
      { reserve: { usd: 0.5, tokens: 900 } },
      { submit: { budget: { usd: 1 } } },
    );
    await result();
    expect(await spent(id)).toEqual({ usd: 0.5, tokens: 100 });
  });

  it('fails a turn of unknown cost, and lets no further one start under a budget', async () => {
    const submit = { budget: { usd: 1 } };
    const { error, implement, repo, seen } = await start([WRITE], {}, { submit });
    const refusal = { code: 'PRICE_UNKNOWN', message: expect.stringContaining('reserve: { usd: AMOUNT }') };
    expect(await error()).toMatchObject(refusal);
    const before = await seen('prompt');
    const next = async (options: object) =>
      client.outcome(await client.submit(implement, { repo, request: 'Add c' }, options));
    expect((await next(submit)).error).toMatchObject(refusal);
    expect([before.length, await seen('prompt')]).toEqual([1, before]);
    expect((await next({})).status).toBe('completed');
  });

  it('accepts a turn that is reported as free', async () => {
    const { error } = await start([WRITE, { cost: 0 }], {}, { submit: { budget: { usd: 1 } } });
    expect(await error()).toBeUndefined();
  });
});

it.each([
  [{ command: 'opencode acp' }, 'a list of the program and its arguments'],
  [{ command: [] }, 'command'],
  [{ command: ['x'], approve: ['run'] }, 'execute'],
  [{ command: ['x'], session: { paths: ['../x'], cost: 'per-session' } }, 'below the home directory'],
  [{ command: ['x'], aprove: [] }, 'aprove'],
  [undefined, 'options'],
])('refuses the options %j', (options, message) => {
  expect(() => codingAgent('implement', options as never)).toThrow(message);
});

it('does not start in an agent whose isolation is not declared', async () => {
  const bare = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const starting = agent('coder', codingAgent('implement', { command: ['true'] })).start(bare);
  await expect(starting).rejects.toThrow('set MUSTER_ISOLATION=container');
  expect(await bare.agents()).toEqual([]);
  await bare.close();
});
