// Operator commands against real servers: submit, wait, run, inspect and act. stdout holds only the result, and the
// exit code gives the outcome.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability } from '../../../src/core/worker/capability.js';
import { shownTask } from '../../../src/modules/views/tasks/contract.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster, start } from './terminal.js';

// Each command is a process, so a test with ten commands is slow on a busy machine.
jest.setTimeout(240_000);

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
  await w.manager();
  const echo = capability('echo').handle((input) => ({ said: input }));
  const fail = capability('fail', { retry: { max_attempts: 1 } }).handle(() => {
    throw new Error('no such branch');
  });
  await w.join('ann', [echo, fail], { concurrency: 4, tags: ['fast'] });
});
afterAll(() => w.close());

/** Resolves once the task is queued. An agent that was just told to stop may have received it, and hands it back. */
const queued = (id: string) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.status === 'dispatched',
  );

function file(name: string, text: string): string {
  const path = join(tmpdir(), `${w.prefix}-${name}`);
  writeFileSync(path, text);
  return path;
}

describe('submit', () => {
  it('takes labels and a parent, by which tasks are listed', async () => {
    const submit = async (...args: string[]) => (await muster(['submit', 'unserved', ...args], env)).out.trim();
    const root = await submit('--label', 'customer=A=B');
    const child = await submit('--parent', root, '--step', 'draft 1', '--detached', '--label', 'phase=design');
    const labels = { customer: 'A=B', phase: 'design' };
    expect(await w.client.task(child)).toMatchObject({ root, parent: root, step: 'draft 1', detached: true, labels });
    const listed = async (...args: string[]) =>
      JSON.parse((await muster(['task', ...args, '--json'], env)).out).map(({ id }: { id: string }) => id);
    expect(await listed('list', '--root', child, '--label', 'customer=A=B')).toEqual([child, root]);
    expect(await listed('list', '--parent', root)).toEqual([child]);
    expect(await listed('ready', '--label', 'phase=design')).toEqual([child]);
    for (const id of [root, child]) await w.client.cancel(id);
  });

  it('prints only the id', async () => {
    const { code, out, err } = await muster(['submit', 'echo', '--input', '{"a":1}'], env);
    expect([code, err]).toEqual([0, '']);
    expect(out).toMatch(/^[A-Za-z0-9_-]+\n$/);
    expect(await w.client.result(out.trim())).toEqual({ said: { a: 1 } });
  });

  it('waits and prints the outcome, with input from stdin or a file', async () => {
    expect((await json(['submit', 'echo', '{"a":1}', '--wait'], env)).document).toMatchObject({
      output: { said: { a: 1 } },
    });
    const twice = await json(['submit', 'echo', '{}', '--input', '{}'], env);
    expect(twice).toMatchObject({ code: 2, document: { error: { message: expect.stringContaining('given twice') } } });
    const piped = await json(['submit', 'echo', '--input', '-', '--wait', '--priority', 'critical'], env, '{"b":2}');
    expect(piped).toMatchObject({ code: 0, document: { status: 'completed', output: { said: { b: 2 } } } });
    expect(await w.client.task(piped.document.id)).toMatchObject({ priority: 'P0' });
    const path = file('input.json', '[1,2]');
    const read = await muster(['submit', 'echo', '-i', `@${path}`, '-w'], env);
    expect(read.code).toBe(0);
    expect(JSON.parse(read.out)).toEqual({ said: [1, 2] });
  });

  it('exits 1 with the reason when the task dies', async () => {
    const { code, document } = await json(['submit', 'fail', '--wait'], env);
    expect(code).toBe(1);
    expect(document).toMatchObject({ status: 'dead', error: { message: expect.stringContaining('no such branch') } });
    const text = await muster(['task', 'why', document.id], env);
    expect(text.out).toMatch(/^Failed .* ago: .*no such branch\.\n$/);
  });

  it('exits 6 when the wait times out, and the task continues', async () => {
    const { code, document, err } = await json(['submit', 'ehco', '--wait', '--wait-timeout', '200ms'], env);
    expect(code).toBe(6);
    expect(document).toMatchObject({ timed_out: true, status: expect.stringMatching(/ready|dispatched/) });
    expect(err).toContain("No agent offers 'ehco': its tasks wait until one does. Did you mean 'echo'?");
    expect(err).toMatch(/and continues\. Queued for .*no agent offers 'ehco'/);
  });

  it('returns the same task for the same key, and exits 5 for different input', async () => {
    const words = ['submit', 'echo', '--idempotency-key', 'k1', '--input'];
    const [first, again] = [await json([...words, '1'], env), await json([...words, '1'], env)];
    expect(again.document.id).toBe(first.document.id);
    const other = await json([...words, '2'], env);
    expect(other).toMatchObject({ code: 5, document: { error: { code: 'IDEMPOTENCY_CONFLICT' } } });
  });

  it("adds a task to its dependency's run, held for approval", async () => {
    const { document: first } = await json(['submit', 'echo', '--delay', '1h'], env);
    const run = await w.client.run({ tasks: [{ key: 'a', capability: 'echo', not_before: '2099-01-01T00:00:00Z' }] });
    const { document } = await json(
      ['submit', 'echo', '--after', `${run.id}.a`, '--key', 'b', '--approval', '--timeout', '5s'],
      env,
    );
    expect(document.id).toBe(`${run.id}.b`);
    const why = await json(['task', 'why', document.id], env);
    expect(why.document).toMatchObject({ reason: 'blocked_on_dependencies', facts: { approval: true } });
    expect((await json(['task', 'why', first.id], env)).document.reason).toBe('scheduled');
    expect((await json(['task', 'approve', document.id], env)).document.approved).toBe(true);
    expect((await json(['task', 'approve', document.id], env)).code).toBe(5);
    const { id: asked } = await w.client.submit('echo', 'x', { requiresApproval: true });
    expect((await json(['approvals'], env)).document.items).toMatchObject([{ task: asked, capability: 'echo' }]);
    const all = await muster(['approvals', '--limit', '1'], env);
    expect(all.out).toContain(asked);
    expect(all.err).not.toContain('There are more');
    const { id: another } = await w.client.submit('echo', 'x', { requiresApproval: true });
    expect((await muster(['approvals', '--limit', '1'], env)).err).toContain('There are more: --limit 2');
    await muster(['task', 'cancel', another], env);
    const refused = await json(['task', 'refuse', asked, '--reason', 'not today'], env);
    expect(refused).toMatchObject({ code: 0, document: { refused: true, status: 'cancelled' } });
    expect((await muster(['task', 'why', asked], env)).out).toContain('refused it: not today');
    expect((await muster(['approvals', '--history', '--limit', '1'], env)).out).toMatch(/refused .* echo .* not today/);
    await (await w.client.sessions.start('outage')).propose({ type: 'modify', target: 'db' });
    expect((await muster(['approvals'], env)).out).toMatch(/outage +1 .* proposes to modify db/);
    expect((await json(['task', 'refuse', asked, '--reason', 'not today'], env)).code).toBe(5);
    const cancelled = await json(['task', 'cancel', run.id, '--run'], env);
    expect(cancelled).toMatchObject({ code: 0, document: { run: run.id, cancelled: 2 } });
    await muster(['task', 'cancel', first.id], env);
  });

  it('prints a question in full that is too long for the table of approvals', async () => {
    const question = `${'Figures. '.repeat(200)}Send them to eve?`;
    await w.join(
      'cleo',
      capability('mail').handle((_, context) => context.approval('send', { question })),
    );
    const { id } = await w.client.submit('mail', {});
    await eventually(
      () => w.client.task(id),
      (task) => task?.status === 'suspended',
    );
    expect((await muster(['approvals'], env)).out).toContain(question);
    expect((await json(['task', 'approve', id, '--question', question], env)).document.approved).toBe(true);
  });

  it('suggests how to start a pattern agent if none is running', async () => {
    const path = file('pattern.yaml', 'pattern: one\nsteps: { ask: { task: echo } }\n');
    const { code, out, err } = await muster(['pattern', 'run', path], env);
    expect({ code, err }).toMatchObject({
      code: 0,
      err: expect.stringContaining("'muster up --agents' starts such an agent"),
    });
    await w.client.cancel(out.trim());
  });
});

describe('run', () => {
  it('submits a swarm file, and names its agents that are not running', async () => {
    const stages = '[{ stage: 1, agent: ops/laed, task: Triage }]';
    const path = file('swarm.yaml', `swarm: { type: progressive_refinement, stages: ${stages} }\n`);
    const { code, out, err } = await muster(['run', path], env);
    expect({ code, err }).toMatchObject({ code: 0, err: expect.stringContaining("agent 'ops/laed' is not running") });
    await w.client.cancel(out.trim());
  });

  it('submits a YAML file, waits, and shows its tasks', async () => {
    const path = file(
      'run.yaml',
      'tasks:\n  - {key: a, capability: echo}\n  - {key: b, capability: echo, after: [a]}\n',
    );
    const { code, document } = await json(['run', path, '--wait'], env);
    expect(code).toBe(0);
    expect(document).toMatchObject({
      run: { status: 'completed', total: 2, done: 2 },
      tasks: [{ key: 'a' }, { key: 'b' }],
    });
    const trace = await muster(['task', 'show', document.run.id, '--trace'], env);
    expect(trace.out).toContain('2 completed');
  });

  it('exits 1 when the run fails, and why leads to the root cause', async () => {
    const path = file(
      'bad.json',
      '{"tasks":[{"key":"a","capability":"fail"},{"key":"b","capability":"echo","after":["a"]}]}',
    );
    const { code, document } = await json(['run', path, '--wait'], env);
    expect(code).toBe(1);
    const fallen = await json(['task', 'why', `${document.run.id}.b`], env);
    expect(fallen.document.reason).toBe('dependency_failed');
    expect(fallen.document.sentence).toContain("'a' (failed");
    const whole = await json(['task', 'why', document.run.id], env);
    expect(whole.document.id).toBe(`${document.run.id}.a`);
  });
});

describe('inspection', () => {
  it('lists and shows tasks according to the contract', async () => {
    const { id } = await w.client.submit('echo', 'x');
    await w.client.result(id);
    const { document } = await json(['task', 'show', id], env);
    expect(shownTask.parse(document)).toMatchObject({ id, status: 'completed' });
    const listed = await json(['runs', '--status', 'completed', '--limit', '500'], env);
    expect(listed.document.items).toContainEqual(expect.objectContaining({ id, capability: 'echo', total: 1 }));
    expect((await json(['runs', '--status', 'done'], env)).code).toBe(2);
    expect((await muster(['runs'], env)).out).toContain(id);
    expect((await muster(['task', 'show', id, '--summary'], env)).out).toMatch(/1 completed[\s\S]*echo/);
    const list = await json(['task', 'list', '--state', 'completed', '--capability', 'echo', '--limit', '3'], env);
    expect(list.document.length).toBeGreaterThan(0);
    expect((await muster(['task', 'list'], env)).out).toContain(id);
    const found = await json(['task', 'list', '--search', id.toUpperCase(), '--agent', 'ann', '--since', '1h'], env);
    expect(found.document).toMatchObject([{ id }]);
    expect((await json(['task', 'list', '--search', id, '--until', '1h'], env)).document).toEqual([]);
  });

  it('exits 3 for unknown objects', async () => {
    for (const words of [
      ['task', 'show', 'nope'],
      ['task', 'cancel', 'nope'],
      ['agent', 'show', 'nope'],
    ]) {
      expect(await json(words, env)).toMatchObject({
        code: 3,
        document: { error: { code: expect.stringMatching(/_NOT_FOUND$/) } },
      });
    }
    expect(await json(['task', 'why', 'nope'], env)).toMatchObject({ code: 3, document: { reason: 'unknown_id' } });
  });

  it('finds agents, drains one, and resumes it', async () => {
    const find = async (...words: string[]) => (await json(['agent', 'list', ...words], env)).document.length;
    expect([await find('--capability', 'echo'), await find('--tag', 'slow'), await find('--search', 'ann')]).toEqual([
      1, 0, 1,
    ]);
    expect((await json(['agent', 'drain', 'ann'], env)).document).toMatchObject({ agent: 'ann', draining: true });
    expect((await json(['agent', 'show', 'ann'], env)).document.draining).toBe(true);
    const { id } = await w.client.submit('echo', 1);
    await queued(id);
    expect((await json(['task', 'why', id], env)).document.reason).toBe('agents_draining');
    expect((await json(['agent', 'drain', 'ann', '--undo'], env)).document.draining).toBe(false);
    expect(await w.client.result(id)).toEqual({ said: 1 });
  });

  it('pauses a capability, reports that, and resumes it', async () => {
    await muster(['queue', 'pause', 'echo'], env);
    const { id } = await w.client.submit('echo', 2);
    const { document } = await json(['queue', 'list'], env);
    const row = document.find((queue: { capability: string }) => queue.capability === 'echo');
    expect(row).toMatchObject({ paused: true, agents: 1 });
    expect(row.classes.map((one: { priority: string; ready: number }) => [one.priority, one.ready])).toContainEqual([
      'P2',
      1,
    ]);
    expect((await json(['task', 'why', id], env)).document.reason).toBe('capability_paused');
    await muster(['queue', 'resume', 'echo'], env);
    expect(await w.client.result(id)).toEqual({ said: 2 });
  });

  it('sends a request to an agent and prints the response', async () => {
    const { code, document } = await json(['request', 'ann', 'echo', '--input', '[true]'], env);
    expect([code, document]).toEqual([0, { said: [true] }]);
    expect(await json(['request', 'echo', 'echo', '--strategy', 'round-robin'], env)).toMatchObject({ code: 0 });
    expect(await json(['request', 'echo', 'echo', '--strategy', 'coin'], env)).toMatchObject({
      code: 2,
      document: { error: { code: 'INVALID_INPUT' } },
    });
    expect(await json(['request', 'echo', 'nothing'], env)).toMatchObject({ code: 3 });
    expect(await json(['request', 'ann', 'fail'], env)).toMatchObject({
      code: 1,
      document: { error: { code: 'REQUEST_FAILED' } },
    });
  });
});

it('events prints one JSON document per line, up to the requested count', async () => {
  // The tasks of earlier tests may still have events.
  const own = await world();
  try {
    await own.manager();
    await own.join(
      'ann',
      capability('echo').handle((input) => input),
    );
    const tail = start(['events', 'task.*', '--json', '--count', '2'], environmentOf(own));
    await eventually(tail.err, (err) => err.includes('listening'), { withinMs: 60_000 });
    const { id } = await own.client.submit('echo', 3);
    const { code, out } = await tail.ended;
    expect(code).toBe(0);
    const lines = out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(lines).toHaveLength(2);
    expect(lines.map((line) => line.task)).toEqual([id, id]);
  } finally {
    await own.close();
  }
});

it('events --after reads the stored feed, then follows it', async () => {
  const http = await serving(w.client);
  try {
    const { id } = await w.client.submit('echo', 3);
    await w.client.outcome(id);
    const first = await muster(['events', `task.completed`, '--json', '--count', '1', '--after', '0'], env);
    expect(first.code).toBe(0);
    const event = JSON.parse(first.out);
    expect(event).toMatchObject({ event: 'task.completed', task: id, id: expect.stringMatching(/^\d+-\d{13}$/) });
    const tail = start(['events', 'task.completed', '--json', '--count', '1', '--after', event.id], env);
    const next = await w.client.submit('echo', 4);
    expect(JSON.parse((await tail.ended).out)).toMatchObject({ task: next.id });
    const ahead = await muster(['events', '--count', '1', '--after', '900000'], env);
    expect(ahead.out).toMatch(/^gap /);
    expect(await json(['events', '--after', 'x'], env)).toMatchObject({ code: 2 });
  } finally {
    await http.stop();
  }
});

it('exits 130 on Ctrl-C, while a manager shuts down gracefully', async () => {
  const tail = start(['events'], env);
  const second = start(['manager', '--json'], env);
  await eventually(tail.err, (err) => err.includes('listening'), { withinMs: 60_000 });
  await eventually(second.out, (out) => out.includes('}'), { withinMs: 60_000 });
  const { instance } = JSON.parse(second.out());
  const managers = () => w.client.instance.ports.agents.managers();
  await eventually(managers, (alive) => alive.includes(instance));
  tail.child.kill('SIGINT');
  second.child.kill('SIGINT');
  expect((await tail.ended).code).toBe(130);
  expect((await second.ended).code).toBe(130);
});

it('an API that waits for a caller exits immediately on a second signal', async () => {
  const api = start(['api', '--port', '0', '--json'], { ...env, MUSTER_DRAIN_MS: '86400000' });
  const { url } = JSON.parse(await eventually(api.out, (text) => text.includes('}'), { withinMs: 60_000 }));
  const upload = connectTcp(Number(new URL(url).port), '127.0.0.1');
  upload.on('error', () => undefined);
  const head = ['POST /api/v1/dead-letters/import HTTP/1.1', 'host: 127.0.0.1', 'expect: 100-continue'];
  upload.write([...head, 'content-type: application/x-ndjson', 'content-length: 9', '', ''].join('\r\n'));
  await once(upload, 'data');
  await eventually(
    () => {
      api.child.kill('SIGTERM');
      return api.child.exitCode;
    },
    (code) => code !== null,
    { withinMs: 60_000, everyMs: 200 },
  );
  expect((await api.ended).code).toBe(143);
});

it("why reports agents at capacity, tasks ahead, and a running task's progress", async () => {
  const waiting: (() => void)[] = [];
  const slow = capability('slow').handle(async (_input, context) => {
    await context.progress(0.5, 'half way');
    await new Promise<void>((resolve) => waiting.push(resolve));
  });
  await w.join('ben', slow, { concurrency: 1 });
  const first = await w.client.submit('slow', 1);
  await w.until('task.progressed', { task: first.id });
  const urgent = await w.client.submit('slow', 2, { priority: 'P0' });
  const last = await w.client.submit('slow', 3);
  const dispatched = async () =>
    (await w.client.tasks({ capability: 'slow' })).filter((task) => task.status === 'dispatched');
  await eventually(dispatched, (tasks) => tasks.length === 2);
  const ready = [urgent, last].map(({ id }, i) => ({
    id,
    capability: 'slow',
    priority: i === 0 ? 'P0' : 'P2',
    dispatched: true,
  }));
  const slowOnes = (tasks: { capability: string }[]) => tasks.filter((task) => task.capability === 'slow');
  expect(slowOnes((await json(['task', 'ready'], env)).document)).toEqual(ready);
  expect((await json(['task', 'ready', '--limit', '1'], env)).document).toEqual([ready[0]]);
  expect(slowOnes([...(await w.client.getReadyTasks())])).toEqual(ready);
  await expect(w.client.getReadyTasks({ limit: 0 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  const running = (await json(['task', 'why', first.id], env)).document;
  expect(running.reason).toBe('running');
  expect(running.sentence).toMatch(/^Running: attempt 1 of 3 has run on ben-\w+ for .*, 50 % done \(half way\)\.$/);
  const { reason, sentence } = (await json(['task', 'why', last.id], env)).document;
  expect(reason).toBe('agents_full');
  expect(sentence).toMatch(
    /: 1 agent offers 'slow', 1 is at capacity \(1 of 1\); 1 task is ahead \(1 P0\); position about 2, /,
  );
  const ended = Promise.all([first, urgent, last].map((task) => w.client.result(task)));
  for (let done = 0; done < 3; done++) {
    await eventually(
      () => waiting.length,
      (n) => n > 0,
    );
    waiting.shift()!();
  }
  await ended;
});
