// One successful call of every method of the client, in an order in which each finds what it needs.

import { deadLetterIdOf } from '../../src/core/queue/dead-letters/message.js';
import { type Client, capability, NonRetryableError, workflow } from '../../src/index.js';
import { addAnswered, named } from '../integrations/chat/conversations/stored.js';
import { eventually } from '../support/eventually.js';

export const OFFERS = [
  capability('echo').handle(async (input, context) => {
    if (context.kind !== 'task') return input;
    await context.emit('chunk');
    await context.spend({ usd: 0.01 });
    await context.artifact('note.txt', 'a note');
    return input;
  }),
  workflow('flow', async (input, flow) => {
    await flow.step('first', () => 1);
    if (input === 'fail') throw new NonRetryableError('as requested');
    if (input === 'wait') await flow.approval('continue');
    return flow.step('second', () => 2);
  }),
];

type Calls = Record<string, (client: Client) => unknown>;

async function readAll(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

/** For a call that needs a state which is hard to arrange. It has reached its store if it fails like this. */
const failsWith = (code: string, call: Promise<unknown>): Promise<unknown> =>
  call.catch((error) => (error.code === code ? undefined : Promise.reject(error)));

/** `name` is new to the installation. `admin` prepares what the calls need. */
export async function sdkCalls(admin: Client, name: string): Promise<Calls> {
  const ended = async (offer: string, input: string): Promise<string> => {
    const task = await admin.submit(offer, input, { budget: { usd: 1 }, labels: { of: name } });
    await admin.outcome(task);
    return task.id;
  };
  const delayed = async (offer: string) => (await admin.submit(offer, {}, { delayMs: 3_600_000 })).id;
  const blocked = () => admin.submit('echo', {}, { requiresApproval: true });
  const [task, completed, dead] = await Promise.all([ended('echo', ''), ended('flow', ''), ended('flow', 'fail')]);
  await eventually(() => admin.instance.ports.letters.find(deadLetterIdOf(dead, 1)), Boolean);
  const waiting = await admin.submit('flow', 'wait');
  await eventually(
    () => admin.task(waiting),
    (found) => found?.status === 'suspended',
  );
  const tenant = `customer-${name}`;
  await admin.tenants.create({ name: tenant });
  const run = await admin.run({ tasks: [{ capability: 'echo' }] });
  const artifact = await admin.artifacts.get(task, 'note.txt');
  const conversation = named(name);
  await addAnswered(admin.instance.ports.conversations, conversation, 'hello');
  const lock = `env:${name}`;
  await admin.locks.acquire(lock);
  const ids = { thread: '', message: '', vote: '', state: '' };
  const keep = (kind: keyof typeof ids) => (made: { id: string }) => {
    ids[kind] = made.id;
  };
  const cancel = (listener: { cancel(): unknown }) => listener.cancel();
  const ignore = () => undefined;

  return {
    submit: async (c) => c.result(await c.submit('echo', {}, { idempotencyKey: name, labels: { name }, tenant })),
    run: async (c) => c.runOutcome(await c.run({ tasks: [{ capability: 'echo' }] })),
    result: (c) => c.result(task),
    outcome: (c) => c.outcome(dead),
    stream: (c) => readAll(c.stream(task, { tree: true })),
    logs: (c) => readAll(c.logs(task, { tree: true })),
    streamToken: (c) => c.streamToken(task),
    streamResponse: async (c) => (await c.streamResponse(task)).text(),
    runOutcome: (c) => c.runOutcome(run),
    runState: (c) => c.runState(run),
    cancelRun: (c) => c.cancelRun(run),
    setPriority: async (c) => c.setPriority(await blocked(), 'P0'),
    approve: async (c) => c.approve(await blocked()),
    refuse: async (c) => c.refuse(await blocked(), { reason: 'no' }),
    skip: async (c) => c.skip(await blocked(), { reason: 'no' }),
    complete: async (c) => c.complete(await blocked(), null, { reason: 'done' }),
    approvals: (c) => c.approvals(),
    costs: (c) => c.costs(),
    task: (c) => c.task(dead),
    tasks: (c) => Promise.all([c.tasks(), c.tasks({ states: ['dead'] }), c.tasks({ labels: { name } })]),
    getReadyTasks: (c) => c.getReadyTasks(),
    tree: (c) => Promise.all([c.tree(dead), c.tree(waiting)]),
    history: (c) => Promise.all([c.history(dead), c.history(waiting), c.history({ labels: { name } })]),
    erase: (c) => c.erase(task, { dryRun: true }),
    agents: (c) => c.agents(),
    request: (c) => c.request('ann', 'echo'),
    ask: (c) => c.ask('any', 'echo'),
    gather: (c) => c.gather('all', 'echo'),
    broadcast: (c) => c.broadcast('echo'),
    publish: (c) => c.publish('order.paid', {}),
    subscribe: (c) => c.subscribe('order.*', ignore, { durable: name }).then(cancel),
    breaker: (c) => c.breaker(name, ignore),

    'artifacts.list': (c) => c.artifacts.list(task),
    'artifacts.get': (c) => c.artifacts.get(task, 'note.txt'),
    'artifacts.read': async (c) => readAll(await c.artifacts.read(artifact)),
    'artifacts.bytes': (c) => c.artifacts.bytes(artifact),
    'autonomy.shares': (c) => c.autonomy.shares(),
    'autonomy.allow': (c) => c.autonomy.allow(name, { risk: 0.3 }),
    'autonomy.rules': (c) => c.autonomy.rules(),
    'autonomy.forbid': (c) => c.autonomy.forbid(name),
    'autonomy.route': (c) => c.autonomy.route(name, 'off'),
    'autonomy.routing': (c) => c.autonomy.routing(),
    'autonomy.wrong': (c) => failsWith('NOT_APPROVED_BY_RULE', c.autonomy.wrong(task, 'too risky')),
    'backlog.move': async (c) => c.backlog.move({ run: await delayed('ecko') }, 'echo'),
    'backlog.runNow': async (c) => c.backlog.runNow({ run: await delayed('echo') }),
    'backlog.cancel': (c) => c.backlog.cancel({ states: ['scheduled'] }),
    'deadLetters.list': (c) => c.deadLetters.list(),
    'deadLetters.replay': (c) => c.deadLetters.replay({ capability: name }),
    'deadLetters.discard': (c) => c.deadLetters.discard({ capability: name }, { reason: 'a test' }),
    'queues.pause': (c) => c.queues.pause(name),
    'queues.resume': (c) => c.queues.resume(name),
    'budgets.get': (c) => c.budgets.get(task),
    'budgets.raise': (c) => c.budgets.raise(dead, { usd: 2 }, { replay: true }),
    'conversations.list': (c) => c.conversations.list(),
    'conversations.get': (c) => c.conversations.get(conversation.id),
    'conversations.delete': (c) => c.conversations.delete(conversation.id),
    'coordination.sync': (c) => c.coordination.sync(name, { parties: [c.identity] }),
    'coordination.split': (c) => c.coordination.split('echo', [1, 2]),
    'coordination.merge': (c) => c.coordination.merge([1, 2]),
    'handoffs.list': (c) => c.handoffs.list(task),
    'handoffs.accept': (c) => failsWith('HANDOFF_NOT_FOUND', c.handoffs.accept(`${task}:1`)),
    'handoffs.decline': (c) => failsWith('HANDOFF_NOT_FOUND', c.handoffs.decline(`${task}:1`)),
    'limits.set': (c) => c.limits.set(name, { concurrency: 1 }),
    'limits.get': (c) => c.limits.get(name),
    'limits.list': (c) => c.limits.list(),
    'limits.pause': (c) => c.limits.pause(name, 60_000),
    'limits.resume': (c) => c.limits.resume(name),
    'limits.clear': (c) => c.limits.clear(name),
    'locks.get': (c) => c.locks.get(lock),
    'locks.list': (c) => c.locks.list(),
    'locks.free': (c) => c.locks.free(lock, { reason: name }),
    'locks.acquire': (c) => c.locks.acquire(lock, ignore),
    'notifications.set': (c) => c.notifications.set({ name, on: ['task.dead'], url_env: 'MUSTER_SECRET_UNSET' }),
    'notifications.list': (c) => c.notifications.list(),
    'notifications.test': (c) => c.notifications.test(name),
    'notifications.remove': (c) => c.notifications.remove(name),
    'releases.list': (c) => c.releases.list(),
    'releases.get': (c) => c.releases.get('r1'),
    'releases.promote': (c) => c.releases.promote('r1'),
    'releases.move': (c) => c.releases.move('r1'),
    'releases.rollback': (c) => failsWith('RELEASE_NOT_READY', c.releases.rollback('r1')),
    'schedules.add': (c) => c.schedules.add({ name, every_ms: 3_600_000, task: { capability: 'echo' } }),
    'schedules.get': (c) => c.schedules.get(name),
    'schedules.moments': (c) => c.schedules.moments(name, 1),
    'schedules.list': (c) => c.schedules.list(),
    'schedules.pause': (c) => c.schedules.pause(name),
    'schedules.resume': (c) => c.schedules.resume(name),
    'schedules.run': async (c) => c.result(await c.schedules.run(name, { idempotencyKey: name })),
    'schedules.remove': (c) => c.schedules.remove(name),
    'sessions.start': (c) => c.sessions.start(name),
    'sessions.join': (c) => c.sessions.join(name),
    'sessions.get': (c) => c.sessions.get(name),
    'sessions.list': (c) => c.sessions.list(),
    'sessions.at': (c) => c.sessions.at(name).complete({ outcome: 'solved' }),
    'tenants.create': (c) => c.tenants.create({ name, budget: { usd: 5 } }),
    'tenants.set': (c) => c.tenants.set(name, { budget: { usd: 500 } }),
    'tenants.get': (c) => c.tenants.get(name),
    'tenants.list': (c) => c.tenants.list(),
    'threads.open': (c) => c.threads.open(name, { with: ['ann'] }).then(keep('thread')),
    'threads.send': (c) => c.threads.send(ids.thread, 'Hello.').then(keep('message')),
    'threads.get': (c) => c.threads.get(ids.thread),
    'threads.list': (c) => c.threads.list(),
    'threads.unread': (c) => c.threads.unread(),
    'threads.listen': (c) => c.threads.listen(ignore).then(cancel),
    'threads.read': (c) => failsWith('NOT_A_RECIPIENT', c.threads.read(ids.message)),
    'threads.close': (c) => c.threads.close(ids.thread),
    'triggers.set': (c) =>
      c.triggers.set({
        name,
        when: { webhook: 'github', secret_env: 'MUSTER_SECRET_UNSET' },
        task: { capability: 'echo' },
      }),
    'triggers.get': (c) => c.triggers.get(name),
    'triggers.list': (c) => c.triggers.list(),
    'triggers.test': (c) => c.triggers.test(name, { event: {} }),
    'triggers.resume': (c) => c.triggers.resume(name),
    'triggers.remove': (c) => c.triggers.remove(name),
    'votes.open': (c) => c.votes.open('Merge?', { voters: [c.identity] }).then(keep('vote')),
    'votes.waiting': (c) => c.votes.waiting(),
    'votes.answer': (c) => c.votes.answer(ignore).then(cancel),
    'votes.cast': (c) => c.votes.cast(ids.vote, { choice: 'yes' }),
    'votes.get': (c) => c.votes.get(ids.vote),
    'votes.result': (c) => c.votes.result(ids.vote),
    'votes.list': (c) => c.votes.list(),
    'workflows.createWorkflow': (c) =>
      c.workflows.createWorkflow(name).then(({ workflow_id: id }) => keep('state')({ id })),
    'workflows.updateState': (c) => c.workflows.updateState(ids.state, { count: 1 }),
    'workflows.checkpoint': (c) =>
      c.workflows.checkpoint(ids.state, 'one').then(() => c.workflows.restoreCheckpoint(ids.state, 'one')),
    'workflows.getState': (c) => c.workflows.getState(dead),
    'workflows.list': (c) => c.workflows.list(),
    'workflows.steps': (c) => c.workflows.steps(dead),
    'workflows.step': (c) => c.workflows.step(dead, 1),
    'workflows.fork': async (c) => c.result(await c.workflows.fork(completed, 'first')),
    'workflows.restoreCheckpoint': (c) => c.workflows.restoreCheckpoint(dead, 'first'),
    'workflows.pause': (c) => c.workflows.pause(waiting),
    'workflows.resume': (c) => c.workflows.resume(waiting),
    'workflows.send': (c) => c.workflows.send(waiting, 'paid'),
    'workflows.post': (c) => c.workflows.post(waiting, 'mail'),
    'workflows.postOrStart': (c) => c.workflows.postOrStart({ workflow: 'flow', key: name, input: 'wait' }, 'mail'),
    cancel: (c) => c.cancel(waiting, { tree: true }),
  };
}
