// Muster's main use, from end to end: a Python program publishes work with pika, to an installation in which every
// participant has the restricted login that `muster access apply` creates. The tests share that installation, in order.
import { Backend } from './acceptance/backend.js';
import { Installation, type Message } from './acceptance/installation.js';
import { LockedWorld } from './access/locked-world.js';
import { missing } from './protocol/foreign.js';
import { eventually } from './support/eventually.js';
import { JaegerCollector } from './support/jaeger-collector.js';
import { describeUnless } from './support/skip.js';

const EXIT_AFTER_SIGTERM = 143;
const SLOTS = 4;
const AGENTS = {
  ann: { capabilities: ['build'], concurrency: SLOTS },
  bob: { capabilities: ['build'], concurrency: SLOTS },
  cy: { capabilities: ['render', 'charge'], concurrency: 1 },
};

const numbered = (name: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${name}-${i + 1}`);

const toTopic = (capability: string, id: string, fields = {}, priority = 'p2'): Message => ({
  exchange: 'task',
  key: `task.${capability}.${priority}`,
  body: { id, capability, ...fields },
});

const toAgent = (agent: string, id: string): Message => ({
  exchange: 'agent',
  key: agent,
  body: { id, capability: 'build' },
});

const DAG = [
  { key: 'fetch', capability: 'build' },
  { key: 'code', capability: 'build', after: ['fetch'] },
  { key: 'docs', capability: 'render', after: ['fetch'] },
  { key: 'ship', capability: 'build', after: ['code', 'docs'] },
];
const dag = (id: string): Message => ({ exchange: 'submit', key: 'run', body: { id, tasks: DAG } });
const tasksOfDag = (id: string): string[] => DAG.map(({ key }) => `${id}.${key}`);

describeUnless(missing('pika'))('work that a program publishes with pika', () => {
  const backend = new Backend();
  let collector: JaegerCollector;
  let muster: Installation;

  beforeAll(async () => {
    collector = await JaegerCollector.start();
    muster = new Installation({
      locked: await LockedWorld.start(),
      agents: AGENTS,
      backendUrl: await backend.start(),
      collectorUrl: collector.url,
    });
    await muster.start();
  }, 300_000);

  afterAll(async () => {
    // Ends any task that a failed test still holds.
    backend.stop();
    await muster?.stop();
    collector?.stop();
  });

  /** Each task completes, after exactly one attempt on each of `agents`. */
  async function completeOn(agents: readonly string[], tasks: readonly string[]): Promise<void> {
    await muster.untilEnded(tasks);
    expect(tasks.map((task) => [task, backend.agentsOf(task)])).toEqual(tasks.map((task) => [task, agents]));
  }

  describe('on the topic exchange', () => {
    it('runs on an agent with its capability', async () => {
      await muster.publish(toTopic('render', 'first'));
      await completeOn(['cy'], ['first']);
    });

    it('starts in the order of its priority', async () => {
      const release = backend.hold(['blocker']);
      await muster.publish(toTopic('render', 'blocker'));
      await backend.untilCalled(['blocker']);
      const priorities = ['p3', 'p1', 'p2', 'p0'];
      await muster.publish(...priorities.map((priority) => toTopic('render', priority, {}, priority)));
      await muster.untilStored(priorities);
      release();
      await muster.untilEnded(priorities);
      expect(backend.orderOf(priorities)).toEqual(['p0', 'p1', 'p2', 'p3']);
    });

    it.each([
      ['bob', 'ann'],
      ['ann', 'bob'],
    ])('goes to %s by least connections while %s is busier', async (idle, busy) => {
      // The busy agent keeps a free slot, so only its load keeps tasks away from it.
      const load = numbered(`load-${busy}`, SLOTS - 1);
      const balanced = numbered(`balanced-${idle}`, SLOTS - 1);
      const release = backend.hold(load);
      await muster.publish(...load.map((id) => toTopic('build', id, { assigned_to: busy })));
      await backend.untilCalled(load);
      await muster.publish(...balanced.map((id) => toTopic('build', id, { route: 'least-connections' })));
      await backend.untilCalled(balanced).finally(release);
      await muster.untilEnded(load);
      await completeOn([idle], balanced);
    });
  });

  describe('on the direct exchange', () => {
    it.each(['ann', 'bob'])('runs on %s, whom its routing key names', async (agent) => {
      const tasks = numbered(`direct-${agent}`, 3);
      await muster.publish(...tasks.map((id) => toAgent(agent, id)));
      await completeOn([agent], tasks);
    });

    it('is retried on the same agent', async () => {
      const tasks = numbered('retried', 8);
      backend.fail(tasks, 1);
      await muster.publish(...tasks.map((id) => toAgent('ann', id)));
      await completeOn(['ann', 'ann'], tasks);
    });
  });

  describe('while ann restarts', () => {
    const running = numbered('running', SLOTS - 1);
    const waiting = numbered('waiting', 3);
    const whileDown = numbered('while-down', 3);

    it('finishes before ann exits, if it was running', async () => {
      const inSlots = [...running, 'fails-in-drain'];
      const release = backend.hold(inSlots);
      backend.fail(['fails-in-drain'], 1);
      await muster.publish(...inSlots.map((id) => toAgent('ann', id)));
      await backend.untilCalled(inSlots);
      await muster.publish(...waiting.map((id) => toAgent('ann', id)));
      expect(await muster.stopAgent('ann', release)).toBe(EXIT_AFTER_SIGTERM);
      await completeOn(['ann'], running);
    });

    it('runs on bob, if it names no agent', async () => {
      await muster.publish(toTopic('build', 'for-any-agent'));
      await completeOn(['bob'], ['for-any-agent']);
    });

    it("is still accepted at ann's address", async () => {
      backend.fail(['fails-after-restart'], 1);
      await muster.publish(...[...whileDown, 'fails-after-restart'].map((id) => toAgent('ann', id)));
    });

    describe('and has returned', () => {
      beforeAll(() => muster.startAgent('ann'));

      it('runs once on ann, if it was waiting at the stop', () => completeOn(['ann'], waiting));

      it('runs once on ann, if it arrived while ann was down', () => completeOn(['ann'], whileDown));

      it('is retried on ann, if it failed during the stop', () => completeOn(['ann', 'ann'], ['fails-in-drain']));

      it('is retried on ann, if it fails after the restart', () => completeOn(['ann', 'ann'], ['fails-after-restart']));

      it('does not run again, if it had finished', () => completeOn(['ann'], running));
    });
  });

  it('waits for bob, if bob has been down for so long that its inbox is deleted', async () => {
    await muster.stopAgent('bob');
    await muster.untilInboxIsDeleted('bob');
    await muster.publish(toAgent('bob', 'without-inbox'));
    await muster.startAgent('bob');
    await completeOn(['bob'], ['without-inbox']);
  });

  describe('as a DAG', () => {
    it('runs each task with the results of its dependencies', async () => {
      await muster.publish(dag('site'));
      await muster.untilEnded(tasksOfDag('site'));
      const fetch = { task: 'site.fetch', after: {} };
      expect(await muster.observer.result('site.ship')).toEqual({
        task: 'site.ship',
        after: {
          code: { task: 'site.code', after: { fetch } },
          docs: { task: 'site.docs', after: { fetch } },
        },
      });
    });
  });

  describe('during an outage of the backend', () => {
    const charges = numbered('charge', 5);
    const events: string[] = [];
    const untilEvent = (name: string) =>
      eventually(
        () => events,
        (seen) => seen.includes(name),
      );

    beforeAll(() =>
      muster.observer.subscribe('breaker.*', ({ event, breaker }) => void events.push(`${event} ${breaker}`)),
    );

    it('opens the breaker', async () => {
      backend.fail(charges);
      await muster.publish(...charges.map((id) => toTopic('charge', id)));
      await untilEvent('breaker.opened capability:charge');
    });

    it('closes the breaker automatically after the outage', async () => {
      expect(events).not.toContain('breaker.closed capability:charge');
      backend.repair();
      await untilEvent('breaker.closed capability:charge');
    });

    it('completes after the outage', () => muster.untilEnded(charges));
  });

  describe('after its last attempt has failed', () => {
    it('is a dead letter that the operator sees', async () => {
      backend.fail(['doomed']);
      await muster.publish(toTopic('render', 'doomed', { retry: { max_attempts: 2 } }));
      await muster.untilEnded(['doomed'], 'dead');
      await eventually(
        () => muster.operate('dlq', 'list'),
        (letters) => JSON.stringify(letters).includes('"doomed:1"'),
      );
    });

    it('completes when the operator replays it', async () => {
      backend.repair();
      expect(await muster.operate('dlq', 'replay', 'doomed:1')).toMatchObject({ redriven: 1 });
      await completeOn(['cy', 'cy', 'cy'], ['doomed']);
    });
  });

  describe('with a traceparent', () => {
    it("forms one trace below the publisher's span, across exchanges and agents", async () => {
      const trace = 'a1'.repeat(16);
      const publisherSpan = 'b2'.repeat(8);
      const headers = { traceparent: `00-${trace}-${publisherSpan}-01` };
      const messages = [
        toAgent('ann', 'traced-ann'),
        toAgent('bob', 'traced-bob'),
        toTopic('render', 'traced-cy'),
        dag('traced'),
      ];
      const tasks = ['traced-ann', 'traced-bob', 'traced-cy', ...tasksOfDag('traced')];
      await muster.publish(...messages.map((message) => ({ ...message, headers })));
      await muster.untilEnded(tasks);

      const attemptsBelow = (parent: string, spans = collector.otlpSpans()): string[] =>
        spans
          .filter((span) => span.trace === trace && span.parent === parent)
          .flatMap(({ id, name, tags, service }) => [
            ...(name.startsWith('process') ? [`${tags['muster.task.id']} in ${service}`] : []),
            ...attemptsBelow(id, spans),
          ]);
      const attempts = await eventually(
        () => attemptsBelow(publisherSpan),
        (exported) => exported.length >= tasks.length,
      );
      expect(attempts.sort()).toEqual(tasks.map((task) => `${task} in muster-${backend.agentsOf(task)[0]}`).sort());
    });
  });
});
